"""Releases of an application that differ in the definition of one event."""

from typing import Any

from landed import Key, Landed
from landed.aggregates import Event, Store, Value


class Till(Value):
    events: tuple[str, ...] = ()


def append(till: Till, event: Any) -> list[Any]:
    return [event]


class Release:
    """The application with one definition of its event ``paid``."""

    def __init__(
        self, log: str, paid: type[Event], *, mark: str = "", state: Any = Till, **options: Any
    ) -> None:
        def evolve(till: state, event: paid) -> state:
            self.applied += 1
            return state((*till.events, f"{mark}{event}".rpartition(".")[2]))

        self.applied, self.landed = 0, Landed("shop")
        self.store = Store(self.landed, log)
        self.tills = self.store.aggregate("till", state(), evolve, **options)
        self.till = self.tills["7"]

    def pay(self, event: Event, key: object) -> Any:
        return self.store.execute_sync(self.till, append, event, key=Key.shared(str(key)))

    def load(self) -> tuple[str, ...]:
        return self.store.load_sync(self.till).state.events
