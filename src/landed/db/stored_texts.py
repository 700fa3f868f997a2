"""The English texts that Landed stores, and later compares to make a decision."""

from enum import StrEnum


class StoredText(StrEnum):
    """A stored value that operators also read as a message.

    These values are data, and must not change. The rows of earlier releases contain them, so another wording
    would change what happens to those rows. No decision may depend on the wording of any other stored message.
    """

    HELD_BACK = "Earlier calls are still running after their timeout"
    """In ``tasks.last_error``. A schedule does not wait for such a run, and a repeat opens an incident."""
    WORKER_DIED = "the worker process died while running it"
    """In ``tasks.last_error``. The last failure of such a parked job is already counted as a lost worker."""
    NEVER_ENDED = "Its thread was still running, long after its timeout, when its worker stopped."
    """In ``attempts.error``. Three such attempts show that the task itself is at fault."""
    PARSED_LATER = "parsed later, and stored as new events"
    """In ``receipts.disposition_reason``. A replay skips such a delivery, because it takes its events."""
