"""Clients for an in-process log and for Celeriant servers. Both implement ``Log``."""
