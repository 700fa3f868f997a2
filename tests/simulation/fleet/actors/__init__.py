"""Who takes part in a run: servers that restart, replicas, and other writers."""
