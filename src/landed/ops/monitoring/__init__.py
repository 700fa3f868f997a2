"""Health probes, metrics, statistics and consistency checks."""
