from tests.both_databases.worker.virtual_time import simulate  # noqa: F401
