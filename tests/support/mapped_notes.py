"""An ORM class for the sample application's table of notes."""

from __future__ import annotations

from sqlalchemy.orm import registry

from tests.support.sample_app import notes


class Note:
    pass


registry().map_imperatively(Note, notes)
