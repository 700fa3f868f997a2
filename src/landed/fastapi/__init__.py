"""The FastAPI integration. Applications use it through ``Landed.install``."""
