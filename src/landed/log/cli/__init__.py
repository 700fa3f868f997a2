"""The ``landed log`` commands. Start with entries.py."""
