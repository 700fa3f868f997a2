"""Decides when a task starts: the dispatcher, the limits that it applies, and the parts of every loop."""
