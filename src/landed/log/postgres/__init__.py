"""PostgreSQL URLs, connections, error classification and migrations.

The driver is imported only when a ``postgresql://`` URL is used. Start with dsn.py.
"""
