"""The real server, client and storage under simulated faults. Start with explore.py."""
