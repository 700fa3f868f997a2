"""Tables, migrations, transactions and the integration with the application's sessions.

Start with tables.py for the schema, and connection.py for transactions.
"""

from landed._internal.errors import missing_extra_error

try:
    import sqlalchemy as _  # noqa: F401  # imported here so that the error names the missing extra
except ModuleNotFoundError as error:
    raise missing_extra_error(error) from None
