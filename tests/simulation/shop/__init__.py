"""The model test: generated applications, run through the public API and checked by an oracle.

docs/development/testing.md shows how to run and extend it. ``generator.py`` turns a seed into a ``scenario.py``,
``run.py`` executes it, and ``invariants.py`` checks the facts that ``history.py`` has recorded.
"""
