"""Incidents: how they are listed and described, and the actions that resolve them."""
