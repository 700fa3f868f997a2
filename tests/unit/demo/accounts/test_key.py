"""A key is read the same on every replica, and a bad one is never replaced."""

from __future__ import annotations

from demo.accounts.headers import RequestKey, read_key
from landed.log import ServiceIdentity

CLIENT = "0d9e9cd1-0000-4000-8000-000000000001"
IDENTITY = ServiceIdentity.from_config(CLIENT)
SOME_UUID = "8e03978e-40d5-43e8-bc93-6894a57f9324"


def read(*lines: str, scope: str = "", identity: ServiceIdentity = IDENTITY) -> RequestKey:
    return read_key(lines, identity, scope=scope)


def test_the_same_idempotency_key_maps_to_different_event_ids_for_different_callers():
    ids = {read("abc", scope=scope).event_id for scope in ("", "alice", "bob")}
    ids |= {read(SOME_UUID, scope=scope).event_id for scope in ("", "alice", "bob")}
    # A scope must not be able to run into the text behind it.
    ids.add(read("bc", scope="a").event_id)
    ids.add(read("c", scope="ab").event_id)
    assert len(ids) == 8
