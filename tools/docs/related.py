"""The types that the API reference describes although they are not exported.

Applications receive them from the event log, or implement them without inheriting.
"""

from importlib import import_module
from typing import Final

RELATED: Final = {
    "landed.log": {
        "landed.log.client.base": ("LogInfo",),
        "landed.log.model.types": ("Appended", "Batch", "Details", "FeedEntry", "FeedPage", "Page"),
        "landed.log.commands.models": ("FaultKind", "StateAt"),
        "landed.log.offline.models": ("QueueLimits", "TypedEvent"),
        "landed.log.offline.sequences": ("Written",),
    }
}
"""The names in each module, by the public module with which they appear."""


def related_types(page: str) -> dict[str, type]:
    """Return the related types of a public module, by their full names."""
    return {
        f"{module}.{name}": getattr(import_module(module), name)
        for module, names in RELATED.get(page, {}).items()
        for name in names
    }
