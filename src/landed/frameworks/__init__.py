"""Adapters for the requests and connections of FastAPI, Flask and Django. They contain no rules.

``Landed`` imports each one on first use. Start with views.py. The entry points that applications
call are above it, in ``landed.fastapi``, ``landed.flask`` and ``landed.django``.
"""
