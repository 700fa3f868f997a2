"""The rows of tasks, incidents and pauses. These functions run in their caller's transaction."""
