"""The ``landed log`` commands, for event logs and device queues."""
