from tests.worker.virtual_time import simulate  # noqa: F401
