"""Tools to verify, copy and repair a closed log file."""
