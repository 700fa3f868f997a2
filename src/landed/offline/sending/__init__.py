"""Sending queued events to a log."""
