"""The task queue, leases, the dispatcher, jobs and schedules.

Start with jobs.py for the API, dispatch/dispatcher.py for how tasks are claimed, and
execution/runner.py for how they run.
"""
