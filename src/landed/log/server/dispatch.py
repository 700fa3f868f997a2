"""Dispatch of requests to the storage engine or the server's own handlers."""

from __future__ import annotations

from collections.abc import Callable

from landed.log.protocol.key_pair import client_id_of, verify_proof
from landed.log.protocol.messages import (
    Failure,
    Identified,
    Identify,
    ListRequest,
    Probe,
    ProbedLog,
    WireResponse,
)
from landed.log.rules import Request
from landed.log.server.access import now_ms
from landed.log.storage.interface import Engine
from landed.log.storage.listing import list_page


def _identified(identify: Identify) -> Identified | Failure:
    """Handle ``Identify`` on a server without access control, verifying any RSA proof."""
    if None in (identify.public_key, identify.nonce, identify.signature):
        return Identified()
    public = verify_proof(identify, now_ms())
    return public if isinstance(public, Failure) else Identified(client_id_of(public))


def dispatch(
    request: Request | Identify | Probe | ListRequest,
    engine: Engine,
    done: Callable[[WireResponse | Failure], None],
) -> None:
    """Start a request. ``done`` receives the response, immediately or later."""
    if isinstance(request, Identify):
        done(_identified(request))
    elif isinstance(request, Probe):
        if (rejection := engine.not_leader) is not None:
            done(rejection)
            return
        identity = engine.identity
        done(ProbedLog(identity.log_id, identity.restore_epoch, engine.position))
    elif isinstance(request, ListRequest):
        list_page(request, engine, done)
    else:
        engine.submit(request, done)
