"""The commands ``landed`` and ``flush``."""
