"""``Rejected``: a definite no, raised by your function or by Landed, and answered as a problem document."""

from __future__ import annotations

from typing import Any, Final

import msgspec

from landed.shared.errors import LandedError, Outcome

RETRY_AFTER_S: Final = 1
"""What a "try again" asks for, seconds."""
PROBLEM_TYPE: Final = "application/problem+json"
_NOT_FINAL: Final = frozenset({401, 403, 408, 425, 429})
"""What a sender may mend without asking for anything else: log in, be allowed, wait."""


class Rejected(LandedError):  # noqa: N818  # a decision, not a fault
    """Say no, and why. What the function changed is undone; the no itself is kept as the answer.

    Args:
        code: for programs, as ``sold_out``.
        detail: for people.
        status: of HTTP.
        retryable: nothing is decided yet. The same request may be sent again, and then acts.
        extensions: members of the answer, as ``left=3``.
    """

    outcome = Outcome.REJECTED

    def __init__(
        self,
        code: str,
        detail: str = "",
        *,
        status: int = 409,
        retryable: bool = False,
        **extensions: Any,
    ) -> None:
        super().__init__(f"{code}: {detail}" if detail else code)
        self.code = code
        self.detail = detail
        self.status = status
        self.retryable = retryable
        self.extensions = extensions

    @property
    def headers(self) -> dict[str, str]:
        """Those of the answer beside its content type."""
        return {"Retry-After": str(RETRY_AFTER_S)} if self.retryable else {}

    def document(self) -> bytes:
        """The answer's body (RFC 9457)."""
        told = {
            "title": self.code.replace("_", " "),
            "status": self.status,
            "detail": self.detail,
            "code": self.code,
        }
        return msgspec.json.encode({**self.extensions, **told})

    @classmethod
    def from_document(cls, body: bytes, *, retryable: bool = False) -> Rejected:
        """Read it from an answer that was kept."""
        told = msgspec.json.decode(body)
        told.pop("title")
        return cls(
            told.pop("code"),
            told.pop("detail"),
            status=told.pop("status"),
            retryable=retryable,
            **told,
        )


def is_final(status: int) -> bool:
    """Say whether a refusal with this status is kept as the answer to every copy of the request (rule K7)."""
    return 400 <= status < 500 and status not in _NOT_FINAL
