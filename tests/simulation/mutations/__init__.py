"""Injected bugs that the simulations must detect.

A mutation patches Landed's functions for the duration of a run. mutation.py defines the type, and
table.py lists all mutations.
"""
