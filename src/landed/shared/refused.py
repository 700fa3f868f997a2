"""``Rejected``, a business error that is returned as a problem document (RFC 9457)."""

from __future__ import annotations

from typing import Any, Final

import msgspec

from landed.shared.errors import LandedError, Outcome

RETRY_AFTER_S: Final = 1
"""The ``Retry-After`` value of a retryable rejection, in seconds."""
PROBLEM_TYPE: Final = "application/problem+json"
_NOT_FINAL: Final = frozenset({401, 403, 408, 425, 429})
"""Statuses after which the same request may succeed, for example after logging in or waiting."""


class Rejected(LandedError):  # noqa: N818  # a business decision, not a failure
    """A business error that rejects the request.

    The function's changes are rolled back. The error response is stored and returned for any retry
    with the same idempotency key.

    Args:
        code: A machine-readable error code, such as ``sold_out``.
        detail: A human-readable message.
        status: The HTTP status code.
        retryable: If true, the response is not stored, so a retry runs the function again.
        extensions: Extra members of the response body, such as ``left=3``.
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
        """The response headers, excluding the content type."""
        return {"Retry-After": str(RETRY_AFTER_S)} if self.retryable else {}

    def document(self) -> bytes:
        """Return the response body as a problem document (RFC 9457)."""
        document = {
            "title": self.code.replace("_", " "),
            "status": self.status,
            "detail": self.detail,
            "code": self.code,
        }
        return msgspec.json.encode({**self.extensions, **document})

    @classmethod
    def from_document(cls, body: bytes, *, retryable: bool = False) -> Rejected:
        """Rebuild the rejection from a stored response body."""
        document = msgspec.json.decode(body)
        document.pop("title")
        return cls(
            document.pop("code"),
            document.pop("detail"),
            status=document.pop("status"),
            retryable=retryable,
            **document,
        )


def is_final(status: int) -> bool:
    """Return whether an error with this status is stored and replayed for retries (rule K7)."""
    return 400 <= status < 500 and status not in _NOT_FINAL
