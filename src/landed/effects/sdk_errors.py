"""Classification of the exceptions and responses of clients that Landed does not record.

Libraries are recognized by module name, so none of them is imported.
"""

from __future__ import annotations

import traceback
from collections.abc import Iterator, Mapping
from socket import gaierror
from typing import Any, Final

import msgspec

from landed.effects.api import READ_METHODS, Api, Smtp, format_error
from landed.effects.contracts import Contract
from landed.effects.models import Ambiguous, EffectReason, NotExecuted, NotSent, RejectedByRecipient
from landed.effects.outcomes import EXECUTED, NOT_EXECUTED, UNKNOWN, Send
from landed.effects.transport import NOT_SENT, parse_retry_after

RESULT_BYTES_MAX: Final = 64 * 1024
"""The largest result that is stored."""
_LOCAL_OS_ERRORS: Final = (ConnectionRefusedError, gaierror, FileNotFoundError, IsADirectoryError)
_OTHER_NETWORK_LIBRARIES: Final = frozenset(
    {"aiohttp", "aiosmtplib", "grpc", "http", "httpcore", "httpx2", "urllib3"}
)
_AWS_RETRYABLE: Final = (
    "Throttl",
    "RequestLimitExceeded",
    "TooManyRequests",
    "ThroughputExceeded",
    "SlowDown",
    "ExpiredToken",
)
_AWS_NOT_SENT: Final = frozenset({"EndpointConnectionError", "ConnectTimeoutError"})
_AWS_READS: Final = ("Get", "BatchGet", "Head", "List", "Describe", "Query", "Scan")
_SMTP_BEFORE_DATA: Final = frozenset(
    {"connect", "ehlo", "helo", "starttls", "login", "mail", "rcpt"}
)
_SMTP_REJECTIONS: Final = frozenset({"SMTPSenderRefused", "SMTPRecipientsRefused", "SMTPDataError"})


def omit_result(reason: str) -> bytes:
    """Return the JSON that is stored in place of a result that cannot be stored."""
    return msgspec.json.encode({"landed_omitted": reason})


def classify_status(
    contract: Contract, status: int, headers: Mapping[str, str], body: bytes
) -> Send:
    """Return what an HTTP response means for an effect, such as succeeded, rejected or unknown.

    The provider's contract defines the meaning of each status code.
    """
    if len(body) > RESULT_BYTES_MAX:
        body = omit_result(f"the response has {len(body)} bytes")
    headers = {name.lower(): value for name, value in headers.items()}
    outcome = contract.classify_status(
        str(status), result=body, retry_after_s=parse_retry_after(headers)
    )
    return Send(outcome, is_replay=headers.get("idempotent-replayed", "").lower() == "true")


def classify_response(contract: Contract, response: Any) -> Send | None:
    """Return what an httpx or requests response means for an effect, such as succeeded or rejected.

    Return ``None`` if the value is not a response.
    """
    try:
        status = response.status_code
    except Exception:  # noqa: BLE001  # a return value may be anything
        return None
    if not isinstance(status, int):
        return None
    try:
        first = (response.history or [response])[0]  # a redirect leads to a different request
        method, status, headers = first.request.method, first.status_code, first.headers
        body = bytes(first.content)
    except Exception:  # noqa: BLE001  # a streamed response, or one of another library
        method, headers, body = "POST", {}, b""
    send = classify_status(contract, status, headers, body)
    if method in READ_METHODS and not isinstance(send.outcome, EXECUTED):
        return _classify_failed_read(send, f"a read returned {status}")
    return send


def classify_returned(api: Api | None, contract: Contract, returned: Any) -> Send | None:
    """Classify the HTTP response that an effect function returned, for example as a success.

    Return ``None`` if the function returned something other than a response.
    """
    if not isinstance(api, Smtp):
        return classify_response(contract, returned)
    try:
        status = returned.status_code
    except Exception:  # noqa: BLE001  # a return value may be anything
        return None
    # Libraries such as ``emails`` return their errors, with an SMTP code or none. It is no HTTP status.
    if isinstance(status, int) and 200 <= status < 300:
        return classify_response(contract, returned)
    return Send(Ambiguous(f"the mail library returned status {status} instead of raising an error"))


def classify_error(api: Api | None, contract: Contract, error: BaseException) -> Send | None:
    """Return what an HTTP, SMTP or SDK exception means for an effect, such as "not sent".

    The exception's causes are examined too. If any of them means that the outcome is unknown, that
    is
    the result. Return ``None`` if none of them is recognized.
    """
    found: Send | None = None
    for one in iter_causes(error):
        send = _classify_one(api, contract, one)
        if send is None and found is None and _may_be_lost_response(one):
            send = Send(Ambiguous(format_error(one)))
        if send is not None and isinstance(send.outcome, UNKNOWN):
            return send
        found = found or send
    return found


def iter_causes(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an exception and those that led to it, including any hidden by ``from None``."""
    seen: set[int] = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__ or error.__context__


def _may_be_lost_response(error: BaseException) -> bool:
    if isinstance(error, OSError):
        return not isinstance(error, _LOCAL_OS_ERRORS)
    return type(error).__module__.partition(".")[0] in _OTHER_NETWORK_LIBRARIES


def _classify_one(api: Api | None, contract: Contract, error: Any) -> Send | None:
    frames = traceback.walk_tb(error.__traceback__)
    smtp_calls = {f.f_code.co_name for f, _ in frames if f.f_globals.get("__name__") == "smtplib"}
    libraries = {kind.__module__.partition(".")[0] for kind in type(error).__mro__}
    # Wrappers of smtplib raise its rejections from their own code.
    is_smtp = bool(smtp_calls) or type(error).__name__ in _SMTP_REJECTIONS
    if is_smtp:
        send = _classify_smtp(error, smtp_calls)
    elif "stripe" in libraries:
        send = _classify_stripe(contract, error)
    elif "botocore" in libraries:
        send = _classify_aws(contract, error)
    elif libraries & {"requests", "httpx"}:
        send = _classify_http(contract, error)
    else:
        return None
    # An error of another protocol than the declared provider's is not about the declared write.
    is_other_protocol = api is not None and isinstance(api, Smtp) != is_smtp
    return Send(Ambiguous(format_error(error))) if send is None or is_other_protocol else send


def _classify_failed_read(send: Send, detail: str) -> Send:
    """Classify a failed read request as an unknown outcome, because a write may have preceded it.

    If the read was rejected, the effect is not retried, because it would be rejected again.
    """
    is_rejected = isinstance(send.outcome, RejectedByRecipient)
    halt = EffectReason.UNRECORDED_ERROR if is_rejected else None
    code = getattr(send.outcome, "code", "")
    return Send(Ambiguous(detail, "" if code.startswith("3") else code, halt=halt))


def _classify_http(contract: Contract, error: Any) -> Send | None:
    if getattr(error, "response", None) is not None:
        send = classify_response(contract, error.response)
        return None if send is None or isinstance(send.outcome, EXECUTED) else send
    # requests wraps urllib3's error; a refused connection is a subclass of its connect timeout.
    reason = getattr(error.args[0], "reason", None) if error.args else None
    is_unsent = isinstance(error, NOT_SENT) or any(
        kind.__name__ == "ConnectTimeoutError" for kind in type(reason).__mro__
    )
    try:
        is_write = error.request.method not in READ_METHODS
    except (AttributeError, RuntimeError):  # httpx raises if the error has no request
        return None
    return Send(NotSent(format_error(error))) if is_unsent and is_write else None


def _classify_stripe(contract: Contract, error: Any) -> Send | None:
    status = getattr(error, "http_status", None)
    if not status:
        return None
    send = classify_status(contract, status, error.headers or {}, str(error.http_body).encode())
    if status == 404:  # the error does not tell a read from a write
        return _classify_failed_read(send, format_error(error))
    if status == 409 or isinstance(send.outcome, NOT_EXECUTED):  # the SDK retries by default
        wait_s = getattr(send.outcome, "retry_after_s", None)
        return Send(Ambiguous(format_error(error), str(status), retry_after_s=wait_s))
    return None if isinstance(send.outcome, EXECUTED) else send


def _classify_aws(contract: Contract, error: Any) -> Send | None:
    response = getattr(error, "response", None)
    if not isinstance(response, dict):
        return Send(NotSent(format_error(error))) if type(error).__name__ in _AWS_NOT_SENT else None
    metadata = response.get("ResponseMetadata", {})
    code = str(response.get("Error", {}).get("Code"))
    if metadata.get("RetryAttempts") or "HTTPStatusCode" not in metadata:
        return None
    send = classify_status(contract, metadata["HTTPStatusCode"], {}, str(error).encode())
    if any(part in code for part in _AWS_RETRYABLE):
        send = Send(NotExecuted(code=code))
    if str(getattr(error, "operation_name", "")).startswith(_AWS_READS):
        return _classify_failed_read(send, format_error(error))
    return None if isinstance(send.outcome, EXECUTED) else send


def _classify_smtp(error: Any, calls: set[str]) -> Send | None:
    if calls & _SMTP_BEFORE_DATA or type(error).__name__ in ("SMTPConnectError", "SMTPHeloError"):
        return Send(NotSent(format_error(error)))
    if type(error).__name__ not in _SMTP_REJECTIONS:
        return None  # for example a 421 in reply to QUIT, after the message was accepted
    recipients = getattr(error, "recipients", None)
    codes = [code for code, _ in recipients.values()] if recipients else []
    code = min(codes, default=getattr(error, "smtp_code", 0))
    if 400 <= code < 500 or code == 530:  # 530: authentication required
        return Send(NotSent(format_error(error)))
    return Send(RejectedByRecipient(str(error).encode(), str(code))) if 500 <= code < 600 else None
