"""The task queue, leases, the dispatcher, jobs and schedules.

Start with jobs.py for the API, and dispatcher.py for how tasks are claimed and run.
"""
