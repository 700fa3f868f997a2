"""Backfills from a file and replays of retained events. Each runs in the process that starts it."""
