"""A small world as a value: what is in the log, what each replica knows, and what is on its way."""

from __future__ import annotations

from typing import Final, NamedTuple
from uuid import UUID

from landed.log.commands.transitions import Step
from landed.log.ids import AggregateKey, ClientId, EventId
from landed.log.projections.base import RecordedResult

KEY: Final = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))
"""The one aggregate."""
SERVICE: Final = ClientId(UUID(int=7))
EVENT_IDS: Final = tuple(EventId(UUID(int=100 + request)) for request in range(4))
"""By request."""


class Landing(NamedTuple):
    """A batch of the log: every event is one request's, and one batch's."""

    request: int
    client_seq: int


class Writing(NamedTuple):
    """A write on its way to the log, or in it and not durable yet."""

    request: int
    write: int
    """Its number in the search's table of writes."""
    call: int
    """Position of the call that sent it, or NOBODY, once that has ended."""
    number: int
    """Which send of that call. A response is received only for the last one."""
    is_repeated: bool = False
    """The network delivers it once more than it was sent."""
    is_disowned: bool = False
    """Its call has reported "not applied"."""


NOBODY: Final = -1


class Known(NamedTuple):
    """What a replica's projection knows of the aggregate; nothing, after a restart."""

    state: int = 0
    version: int = 0
    client_seq: int = 0
    newest_ms: int = 0
    answered: tuple[RecordedResult[int] | None, ...] = ()
    """By request."""


class Calling(NamedTuple):
    """One call of one request on one replica, in progress."""

    request: int
    replica: int
    at: Step
    """Its step. SEND means that its write, or the response to it, is in transit."""
    memory: int
    """What the loop remembers of it: its number in the search's table of memories."""
    sent: int = 0
    """How often it has sent."""
    has_landed: bool = False
    """One of its sendings is in the log, and was not delivered twice."""


class Reply(NamedTuple):
    """The response to a write, in transit."""

    call: int
    response: int
    """Its number in the search's table of responses."""


class World(NamedTuple):
    """One state. Equal worlds have equal futures."""

    visible: tuple[Landing, ...]
    """Durable and readable, in the order of versions."""
    ahead: tuple[Writing, ...]
    """Accepted and not durable yet."""
    replicas: tuple[int, ...]
    """What each knows: numbers in the search's table of that."""
    calls: tuple[Calling, ...]
    """The calls in progress."""
    wire: tuple[Writing, ...]
    """Sorted: the network has no order."""
    replies: tuple[Reply, ...]
    begun: tuple[int, ...]
    """How many calls of each request have begun."""
    faults: int
    """How many may still happen."""


class Size(NamedTuple):
    """How much there is of everything."""

    requests: int = 2
    calls: int = 3
    """Of each request: the first and its retries, on any replica."""
    at_once: int = 1
    """The most calls of one request that are in progress at once."""
    sendings: int = 2
    """Of each call, at most."""
    replicas: int = 2
    faults: int = 2
