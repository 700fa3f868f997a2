"""The task queue, leases, the dispatcher, jobs and schedules.

Start with jobs.py for the API, and queue.py for how tasks are claimed.
"""

from landed.worker.jobs import Enqueued, Job

__all__ = ["Enqueued", "Job"]
