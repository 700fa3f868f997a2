"""The worker's loops for effects: the executor makes attempts, and the reconciler resolves unknown outcomes."""
