"""Storage engines of the event log: SQLite, which also serves ``memory:``, and PostgreSQL.

Start with interface.py.
"""
