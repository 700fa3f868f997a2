"""Tables, migrations, transactions and the integration with the application's sessions.

Start with tables.py for the schema, and connection.py for transactions.
"""
