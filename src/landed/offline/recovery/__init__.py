"""Recovery of a queue that was restored from a backup or copied."""
