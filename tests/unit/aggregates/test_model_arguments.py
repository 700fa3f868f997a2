"""Pydantic models as event arguments keep their values in the response and in a replay."""

from dataclasses import dataclass, field, make_dataclass
from datetime import date
from typing import Any
from uuid import UUID, uuid4

import msgspec
import pytest
from pydantic import BaseModel, Field, create_model

from landed import Aggregate, Landed, event
from landed.log.errors import UndecodableEventError


class Line(BaseModel):
    cents: int = Field(0, alias="unitCents")
    count: int = Field(1, validation_alias="n", serialization_alias="quantity")


class Cart(Aggregate):
    cents: int = 0

    @event
    def added(self, line: Line) -> None:
        self.cents += line.cents * line.count


def add(cart: Cart) -> int:
    cart.added(Line(unitCents=5, n=3))
    return cart.cents


@pytest.mark.real_loop
async def test_aliased_pydantic_fields_in_event_arguments_keep_their_values_on_replay(tmp_path):
    url = f"sqlite:///{tmp_path}/log"
    landed = Landed("shop", url)
    returned = await landed.run(add, key="1", cart="c")
    await landed.close()
    restarted = Landed("shop", url)
    replayed = await restarted.aggregates.get(Cart, "c")
    await restarted.close()
    assert (returned, replayed.cents) == (15, 15)


RECORDS = {
    "dataclass": lambda kind, build: make_dataclass(
        "R", [("x", kind, field(default_factory=build))]
    ),
    "model": lambda kind, build: create_model("R", x=(kind, Field(default_factory=build))),
    "struct": lambda kind, build: msgspec.defstruct(
        "R", [("x", kind, msgspec.field(default_factory=build))]
    ),
}


@pytest.fixture
def next_release(tmp_path):
    """Return a release whose log has the event ``opened``, with an empty record, for two boxes."""

    class Box(Aggregate):
        @event
        def opened(self, record: dict) -> None: ...

    def open_boxes(boxes: list[Box]) -> None:
        for box in boxes:
            box.opened({})

    first, second = (Landed("shop", f"sqlite:///{tmp_path}/log") for _ in range(2))
    first.run_sync(open_boxes, key=1, boxes=["a", "b"])
    first.close_sync()
    yield second
    second.close_sync()


@pytest.mark.parametrize(
    ("record", "kind", "build"),
    [
        *((one, UUID, uuid4) for one in RECORDS),
        *((one, list, list) for one in RECORDS),
        ("dataclass", date, date.today),
        ("model", date, date.today),
    ],
)
def test_replaying_old_events_requires_a_constant_default_for_a_field_added_to_an_argument(
    next_release, record, kind, build
):
    annotation = RECORDS[record](kind, build)

    class Box(Aggregate):
        x: Any = None

        @event
        def opened(self, record: annotation) -> None:
            self.x = record.x

    if build is list:
        assert next_release.aggregates.get_sync(Box, "a").x == []
    else:
        with pytest.raises(UndecodableEventError, match="default is not a constant"):
            next_release.aggregates.get_sync(Box, "a")


def test_each_replayed_aggregate_gets_its_own_copy_of_a_new_event_arguments_default(next_release):
    @dataclass
    class Tally:
        count: int = 0

    class Box(Aggregate):
        count: int = 0

        @event
        def opened(self, record: dict, tally: Tally = Tally()) -> None:
            tally.count += 1
            self.count = tally.count

    assert [next_release.aggregates.get_sync(Box, id).count for id in "ab"] == [1, 1]
