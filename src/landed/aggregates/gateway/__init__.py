"""Browser sync: HTTP routes that accept events saved offline.

Experimental: this may change in any release.

The JavaScript client is in the ``static`` directory. Its entry point is queue.js.
"""

from landed.aggregates.gateway.gateway import Gateway

__all__ = ["Gateway"]
