"""Connects the log to ``Landed``: ``@landed.once`` on aggregates, ``@landed.on`` and device incidents."""
