"""A single writer that validates changes in order and commits them in groups.

The memory and SQLite engines use it. Start with writer.py.
"""
