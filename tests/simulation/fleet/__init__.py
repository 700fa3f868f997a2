"""A simulation of service replicas on one event log, under injected faults. Start with explore.py."""
