"""Storage engines of the event log: memory, SQLite, PostgreSQL and JetStream.

Start with interface.py.
"""
