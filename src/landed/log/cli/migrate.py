"""The log's part of ``landed migrate``."""

from dataclasses import replace

from landed.log.postgres import migrations
from landed.log.postgres.dsn import SCHEME, ConnectParameters, parse_dsn, without_password
from landed.log.postgres.settings import open_connection
from landed.log.projections.postgres import store
from landed.log.storage.postgres import schema
from landed.log.storage.postgres.sessions import OPTIONS


def migrate(database: str, grants: list[str], parameters: ConnectParameters = dict) -> None:
    """Create or update the tables of the log and its projections on PostgreSQL, and run ``grants``."""
    url, password = without_password(SCHEME + database.partition("://")[2])
    dsn = replace(parse_dsn(url, own=OPTIONS, password=password), parameters=parameters)
    with open_connection(dsn) as connection:
        migrations.migrate(connection, schema.PART, schema.STEPS)
        migrations.migrate(connection, store.PART, store.STEPS)
        migrations.grant(connection, grants)
