"""The form key and the fingerprint of a Django request. Uploads are never held in memory."""

from __future__ import annotations

import json
import weakref
from collections.abc import Callable
from tempfile import SpooledTemporaryFile
from typing import Any, Final

from django.core.files import File
from django.http import HttpRequest

from landed._internal.errors import ConfigurationError
from landed._internal.fingerprint import digest_file
from landed.idempotency.keys import Key, identify, request_key
from landed.idempotency.models import FORM_FIELD, BodyDigest, Form

_URLENCODED, _MULTIPART = "application/x-www-form-urlencoded", "multipart/form-data"
_FINGERPRINT: Final = "_landed_fingerprint"
_MEMORY_BYTES: Final = 1024 * 1024
_CHUNK_BYTES: Final = 256 * 1024


def find_key(request: Any, caller: Callable[..., Any] | str) -> Key:
    """Return the key of a Django or DRF request, from its header or its hidden form field."""
    if (raw := unwrap_request(request)) is None:
        raise ConfigurationError(
            f"idempotency_key takes Django's request, not {type(request).__name__}. In FastAPI and "
            "Flask, it takes no argument."
        )
    user = caller(request) if callable(caller) else caller
    identity = identify(user, raw.headers.items(), find_form(request))
    return request_key(vars(raw), identity, fingerprint_request(raw, request))


def unwrap_request(request: Any) -> Any:
    """Return the Django request inside a DRF request."""
    return request if isinstance(request, HttpRequest) else getattr(request, "_request", None)


def find_form(request: Any) -> Form | None:
    """Return the request as an HTML form, or ``None`` if it is not one."""
    if request.method != "POST" or _media_type(request) not in (_URLENCODED, _MULTIPART):
        return None
    return Form("{% idempotency_key %}", lambda: list(request.POST.getlist(FORM_FIELD)))


def fingerprint_request(raw: Any, request: Any) -> bytes:
    """Return a hash of a request's method, host, path, query and body, to recognize a retry.

    The view can still read the body afterwards.

    Args:
        raw: Django's request.
        request: The request that the view receives, which in DRF wraps ``raw``.

    Raises:
        ConfigurationError: Other code has consumed the body without keeping it.
    """
    if _FINGERPRINT not in vars(raw):
        query, host = raw.META.get("QUERY_STRING", ""), raw.headers.get("Host", "")
        digest = _digest_body(raw, request)
        vars(raw)[_FINGERPRINT] = digest.fingerprint(raw.method, raw.path, query, host=host)
    fingerprint: bytes = vars(raw)[_FINGERPRINT]
    return fingerprint


def _digest_body(raw: Any, request: Any) -> BodyDigest:
    state, kind = vars(raw), _media_type(raw)
    content_type = raw.headers.get("Content-Type", "")
    has_stream = "_stream" in state  # django-ninja's test client has none
    is_readable = "_body" in state or not has_stream or not raw._read_started
    if kind == _URLENCODED and raw.method == "POST" and is_readable:
        return _digest_parsed(raw.POST, {})
    if "_body" in state or not has_stream:
        digest, body = BodyDigest(content_type), raw.body
        digest.update(body.encode() if isinstance(body, str) else body)
        return digest
    if is_readable:
        return _digest_stream(raw, content_type)
    if request is not raw:
        return _digest_parsed(request.data, {})
    if kind == _MULTIPART and (raw.POST or raw.FILES or state.get("_upload_handlers")):
        return _digest_parsed(raw.POST, raw.FILES)
    if not int(raw.META.get("CONTENT_LENGTH") or 0):
        return _digest_parsed({}, {})
    raise ConfigurationError(
        f"The body of the request to {raw.path} was read as a stream before @landed.once could "
        "fingerprint it. Use request.body in code that runs before the view, such as middleware, "
        "or read the stream in the view."
    )


def _digest_stream(raw: Any, content_type: str) -> BodyDigest:
    """Read a request's body and return its hash, keeping a copy that the view can still read."""
    digest = BodyDigest(content_type)
    copy = SpooledTemporaryFile(_MEMORY_BYTES)  # noqa: SIM115  # middleware may read it after the view
    weakref.finalize(raw, copy.close)
    while chunk := raw.read(_CHUNK_BYTES):
        copy.write(chunk)
        digest.update(chunk)
    copy.seek(0)
    raw._stream, raw._read_started = copy, False
    return digest


def _digest_parsed(data: Any, files: Any) -> BodyDigest:
    digest = BodyDigest("")
    for part in (data, files):
        # A page gets a differently masked CSRF token each time that it is loaded.
        fields = dict(part.lists()) if hasattr(part, "lists") else part
        if isinstance(fields, dict):
            fields = {
                name: value for name, value in fields.items() if name != "csrfmiddlewaretoken"
            }
        digest.update(json.dumps(fields, sort_keys=True, default=_describe).encode())
    return digest


def _describe(value: object) -> object:
    if not isinstance(value, File):
        return repr(value)
    return {"name": value.name, "sha256": digest_file(value).hex()}


def _media_type(request: Any) -> str:
    return str(request.headers.get("Content-Type", "")).partition(";")[0].strip().lower()
