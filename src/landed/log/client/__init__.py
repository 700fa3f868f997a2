"""Clients for an in-process log and for log servers. Both implement ``Log``."""
