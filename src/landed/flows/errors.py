"""The exceptions of flows."""

# Annotations are not postponed, because they would be resolved in the package of `exported_from`.

from landed.base.errors import LandedError, Outcome, Rejected
from landed.base.exports import exported_from


@exported_from("landed")
class Cancelled(Rejected):
    """The rejection that ``sleep`` or ``wait_for`` raises once, after the flow's ``cancel``."""


@exported_from("landed")
class FlowError(LandedError):
    """A flow cannot continue safely with this version of its code. The message shows the fix.

    The flow's function cannot catch it. The flow is ``stalled``, and is retried like a failing job.
    """

    outcome = Outcome.UNKNOWN


class Suspend(BaseException):
    """Ends a turn, because the flow must wait. Catching it changes nothing, since no later step starts."""


class ProvenFailure(Exception):  # noqa: N818  # it carries the error
    """Passes a step's rejection to the flow's function. Any other exception bypasses that function."""

    def __init__(self, rejection: Rejected) -> None:
        super().__init__()
        self.rejection = rejection
