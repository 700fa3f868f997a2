"""The types that the API reference describes although they are not exported.

Applications receive them from Landed, implement them without inheriting, or catch them by a base class.
"""

from importlib import import_module
from typing import Final

RELATED: Final = {
    "landed": {
        "landed.worker.functions": ("LimitOptions", "TaskOptions"),
        "landed.worker.jobs": ("Enqueued", "JobOptions", "JobStatus"),
        "landed.effects.declaration": ("EffectOptions",),
        "landed.worker.registry": ("TransportRef",),
        "landed.idempotency.records": ("KeyState", "KeyStatus", "StoredResponse"),
        "landed.effects.recording": ("BlockedWriteError",),
        "landed._internal.errors": ("Outcome", "RetryAction", "TenantError"),
    },
    "landed.aggregates": {
        "landed.aggregates.model": ("Aggregate", "Ref", "Target"),
        "landed.aggregates.gateway.gateway": ("Gateway",),
        "landed.aggregates.projections": ("TableProjection",),
    },
    "landed.inbox": {
        "landed.inbox.source": ("Source", "WebhookOptions", "WebhookResponse"),
        "landed.inbox.broker": ("Inbox", "InboxOptions"),
        "landed.inbox.reader": ("Reader",),
    },
    "landed.log": {
        "landed.log.client.base": ("LogInfo",),
        "landed.log.model.types": (
            *("Appended", "Batch", "Details", "FeedEntry", "FeedKind", "FeedPage", "Page"),
        ),
        "landed.log.commands.models": ("Applied", "FaultKind", "ResponseSource", "StateAt"),
        "landed.log.offline.models": (
            *("Blocked", "QueuedEvent", "QueueLimits", "Recovered", "Saved", "Status"),
            "TypedEvent",
            *("EventIdReusedError", "QueueError", "SendingFaultError", "SequenceOrderError"),
        ),
        "landed.log.offline.sender": ("Synced",),
        "landed.log.offline.sequences": ("Written",),
        "landed.log.errors": (
            *("AggregateClosedError", "ConnectFailedError", "IdentityRejectedError"),
            *("InvalidWriteError", "MalformedWriteError", "NodeFailedError", "NoFeedError"),
            *("NotAllowedError", "NotLeaderError", "PoolClosedError", "PoolUnavailableError"),
            *("ReadFailedError", "RequestTooLargeError"),
        ),
        "landed._internal.errors": ("IncompatibleStorageError", "StorageInUseError"),
    },
    "landed.outbox": {
        "landed.outbox.topic": ("OutboxOptions", "Topic"),
        "landed.outbox.sinks": ("Sink",),
    },
    "landed.testing": {
        "landed.testing.app_harness": ("Harness", "Published"),
        "landed.testing.sync_harness": ("SyncHarness",),
        "landed.testing.boundaries": ("Boundary", "BoundaryError"),
    },
}
"""The names in each module, by the public module with which they appear."""


def related_types(page: str) -> dict[str, type]:
    """Return the related types of a public module, by their full names."""
    return {
        f"{module}.{name}": getattr(import_module(module), name)
        for module, names in RELATED.get(page, {}).items()
        for name in names
    }
