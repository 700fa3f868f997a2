"""Storage engines of the event log: memory, SQLite and PostgreSQL.

Start with interface.py.
"""
