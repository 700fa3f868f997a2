"""A durable on-device queue that saves events offline and syncs them in order, exactly once.

Use ``DeviceQueue`` or ``AsyncQueue``.
"""
