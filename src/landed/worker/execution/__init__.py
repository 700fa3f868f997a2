"""Runs the jobs, handlers and ``done`` functions that the dispatcher has claimed."""
