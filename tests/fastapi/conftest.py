from tests.idempotency.conftest import make_shop, shop  # noqa: F401  # fixtures
