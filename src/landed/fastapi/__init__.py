"""The FastAPI integration. Start with :func:`install`."""

from landed.fastapi.lookups import key_router
from landed.fastapi.setup import install
from landed.idempotency.contract import Capabilities

__all__ = ["Capabilities", "install", "key_router"]
