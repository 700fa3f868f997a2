"""Operations: incidents, timelines, replay, retention, erasure and consistency checks.

Start with timeline.py.
"""
