"""The description of the wire protocol covers every message."""

from __future__ import annotations

from pathlib import Path

from landed.log.protocol import fields


def test_the_protocol_page_lists_every_message_type():
    page = (Path(__file__).parents[3] / "docs/development/wire.md").read_text()
    message_types = {
        shape.name for name, shape in vars(fields).items() if name.endswith("_RESPONSE")
    }
    assert message_types
    assert {name for name in message_types if f"**{name}**" not in page} == set()
