"""The participants in a run: a server that restarts, the replicas, and other writers."""
