"""Which paths a producer's fingerprints leave out, kept for as long as a receipt may name them."""

from __future__ import annotations

import json
from typing import Final

from sqlalchemy import Connection, Engine, select

from landed.effects.database.session import insert_into, transact
from landed.effects.database.tables import forms
from landed.effects.declaring.registry import Registry
from landed.webhooks.deliveries.classify import form_name
from landed.webhooks.deliveries.producers import Paths

WAIT_MS: Final = 500
"""For another process that starts with the same declarations; no delivery is judged meanwhile."""


def remember(engine: Engine, registry: Registry) -> dict[str, Paths]:
    """Write down the forms of today, and read those of all days."""
    declared = {
        form_name(producer.excluded_paths): producer.excluded_paths
        for producer in registry.producers.values()
        if producer.excluded_paths
    }

    def _work(conn: Connection) -> dict[str, Paths]:
        if declared:
            conn.execute(
                insert_into(conn, forms)
                .values(
                    [
                        {"name": name, "declaration": json.dumps(paths)}
                        for name, paths in sorted(declared.items())
                    ]
                )
                .on_conflict_do_nothing()
            )
        return {
            row.name: tuple(tuple(path) for path in json.loads(row.declaration))
            for row in conn.execute(select(forms))
        }

    return transact(engine, _work, wait_ms=WAIT_MS)
