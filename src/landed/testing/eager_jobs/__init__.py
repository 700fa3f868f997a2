"""``eager``, which runs jobs at their commit. Start with jobs.py."""
