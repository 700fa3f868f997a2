"""Looks at contents: each is written down with who, when and which (rule H44), and can be listed."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final
from uuid import UUID, uuid5

from sqlalchemy import Connection, RowMapping, select

from landed.effects.database.session import AppConnection
from landed.effects.database.tables import actions, effects, payloads, quarantine
from landed.shared.payload_keys import StoredPayload, get_encryption_keys, readable
from landed.webhooks.operations.actions import Action, Facts, perform

REVEAL: Final = "payload.reveal"
"""A content was shown."""
STORY: Final = "payload.timeline"
"""A story was shown, whose errors may quote a content. Written down where contents are encrypted."""
_CONTENTS: Final = {
    "receipt": (
        (payloads.c.receipt_id, payloads.c.body),
        (quarantine.c.receipt_id, quarantine.c.payload),
    ),
    "effect": ((effects.c.effect_id, effects.c.payload), (effects.c.effect_id, effects.c.result)),
}

KINDS: Final = tuple(_CONTENTS)
"""What has contents of its own."""


def reveal(db: AppConnection, action: Action, kind: str, id: UUID) -> list[bytes]:
    """``payload.reveal``: the contents of a receipt, or of an effect with its answer; erased ones are left out.

    Raises:
        PayloadUnreadableError: a key is missing.
    """
    found: list[bytes] = []

    def work() -> tuple[Facts, Facts]:
        for column, content in _CONTENTS[kind]:
            stored: StoredPayload | None = db.conn.execute(
                select(content).where(column == id)
            ).scalar()
            if (read := readable(stored)) is not None:
                found.append(read)
        return {}, {"bytes": sum(map(len, found))}

    own = Action(
        action_id=uuid5(action.action_id, str(id)), actor=action.actor, reason=action.reason
    )
    perform(db, own, REVEAL, f"{kind}/{id}", work)
    return found


def note_stories(db: AppConnection, action: Action, told: Mapping[UUID, str]) -> None:
    """``payload.timeline``: a person reads these stories, by id and kind."""
    if get_encryption_keys().newest is None:
        return
    for id, kind in told.items():
        own = uuid5(action.action_id, f"story/{id}")
        one = Action(action_id=own, actor=action.actor, reason=action.reason)
        perform(db, one, STORY, f"{kind}/{id}", lambda: ({}, {}))


def looks(conn: Connection, ids: Collection[UUID] | None, *, limit: int) -> list[RowMapping]:
    """Who looked at what, the newest first; of some subjects only, if ids are given."""
    query = select(actions).where(actions.c.verb.in_([REVEAL, STORY]))
    if ids is not None:
        subjects = [f"{kind}/{id}" for kind in (*_CONTENTS, "outbox") for id in ids]
        query = query.where(actions.c.subject.in_(subjects))
    return list(conn.execute(query.order_by(actions.c.at.desc()).limit(limit)).mappings())
