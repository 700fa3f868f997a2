"""Keeps secrets and control characters out of messages and log records."""

from __future__ import annotations

import json
import logging
import re
import traceback
from collections import UserString
from collections.abc import Iterable
from types import TracebackType
from typing import Final
from urllib.parse import unquote

HIDDEN: Final = "***"
_SECRET: Final = re.compile(r"pass(?!file)|pwd|secret|token|key|sig", re.IGNORECASE)
_FIELD: Final = re.compile(r"\b(?P<name>\w+)\s*=\s*(?:'(?:\\.|[^'\\])*'?|(?:\\.|\S)*)")


def redacted(address: str) -> str:
    """Return a URL or connection string with the user, password and other secrets masked.

    Works for any scheme and for malformed input, because error messages show invalid URLs too.
    """
    if "//" not in address:
        text = _FIELD.sub(_mask_field, address)
        user, at, host = text.rpartition("@")
        return f"{HIDDEN}{at}{host}" if ":" in user else text
    first, *pairs = re.split(r"(?=[?&])", address)
    scheme, slashes, rest = "".join([first, *map(_mask_query_parameter, pairs)]).partition("//")
    # Split at the last @, because an unencoded password can contain any character.
    _, at, host = rest.rpartition("@")
    return f"{scheme}{slashes}{HIDDEN if at else ''}{at}{host}"


_REST: Final = r"""(?:[^\s"]*[^\s"',.:;)\]}])?[^\s'"]*"""
"""The rest of a URL. An apostrophe ends it only if nothing but punctuation follows."""
_URL_SECRETS: Final = re.compile(
    # Everything after the scheme is optional, so a hostile text causes no backtracking.
    r"""(://)(?!(?:errors\.pydantic\.dev|sqlalche\.me)/)"""
    r"""(?:[^\s/]*@(?=[^\s/?@]*/)|[^\s/?]*@|[^\s/?:'"\[]*:(?!\d+[/?])[^\s"]*@)?([^\s/?'"]*[/?]?)"""
    rf"""({_REST})|((?<=with url: )\S+|(?<=\S\?)[^\s?='"]+={_REST})"""
)
"""Providers take secrets in a URL's user, path and query. urllib3 prints a path after ``with url:``.

The two hosts are those of the links to documentation in the errors of Pydantic and SQLAlchemy.
"""
_DATABASE_ERRORS: Final = frozenset({"DatabaseError", "PostgresError"})
"""The base classes of PEP 249 and Django, and that of asyncpg."""
_DATABASE_DETAILS: Final = re.compile(
    r"(?:\n[ |]*|\\n)(?:(?:DETAIL|HINT|QUERY|CONTEXT):  |LINE \d+: )|(?:\s|\\n)\[SQL: "
)
"""The start of what PostgreSQL's drivers and SQLAlchemy add, also in a ``repr`` or a group's traceback."""
_CAUSES_MAX: Final = 10


ERROR_CHARS_MAX: Final = 10_000
"""A longer error message is cut."""


def prepare_error(error: BaseException | str) -> str:
    """Return an error's text as it may be stored, shown or logged. An exception gives ``Type: message``.

    A database error keeps only its first line, also where another error quotes it, since the others have rows
    and parameters. URLs are masked. Shorten the text only afterwards, since half a URL may not be recognized.
    """
    text = error if isinstance(error, str) else f"{type(error).__name__}: {error}"
    cause: object = error
    for _ in range(_CAUSES_MAX):
        if not isinstance(cause, BaseException):
            break
        if any(base.__name__ in _DATABASE_ERRORS for base in type(cause).__mro__):
            # The driver's message, because SQLAlchemy's can begin with a line about autoflush.
            message = str(getattr(cause, "orig", cause))
            text = text.replace(message, message.lstrip().partition("\n")[0])
        cause = cause.__cause__ or cause.__context__
    return _shorten(mask_urls(cut_database_details(_shorten(text, 4 * ERROR_CHARS_MAX))))


def _shorten(text: str, chars_max: int = ERROR_CHARS_MAX) -> str:
    """Cut a long text before a word, which may be a URL that is not masked yet."""
    if len(text) <= chars_max:
        return text
    kept = text[: chars_max - 3]
    start, space, word = kept.rpartition(" ")
    return f"{start + space if '://' in word else kept}..."


def cut_database_details(text: str) -> str:
    """Return a text up to where it quotes the further lines of a database error."""
    details = _DATABASE_DETAILS.search(text)
    return text if details is None else text[: details.start()].rstrip()


def mask_urls(text: str) -> str:
    """Replace all but the scheme and host of each URL with ``***``, and unstorable characters with ``?``."""
    text = _URL_SECRETS.sub(_mask_url, text)
    return text.encode(errors="replace").decode().replace("\0", "?")


def _mask_url(url: re.Match[str]) -> str:
    separator_and_host = url.expand(r"\1\2")
    has_path_or_query = url[3] or url[4]
    return separator_and_host + HIDDEN if has_path_or_query else separator_and_host


def log_exception(
    logger: logging.Logger,
    error: BaseException | None,
    message: str,
    *args: object,
    level: int = logging.ERROR,
) -> None:
    """Log an error with its traceback. If that has something to mask, it is logged as text instead."""
    if not logger.isEnabledFor(level):
        return
    parts = [] if error is None else format_without_source(error, error.__traceback__)
    if all(mask_urls(text) == text for text in _drop_locations(parts)):
        logger.log(level, message, *args, exc_info=error)
    else:
        text = indent_lines(mask_urls("".join(traceback.format_exception(error))))
        logger.log(level, f"{message}\n%s", *args, _Lines(text))  # noqa: G004


def format_without_source(error: BaseException, first_frame: TracebackType | None) -> list[str]:
    """Return the parts of a traceback without the frames' source lines, which are slow to read and parse."""
    summary = traceback.TracebackException(
        type(error), error, first_frame, lookup_lines=False, compact=True
    )
    pending = [summary]
    while pending:
        part = pending.pop()
        part.stack[:] = [
            traceback.FrameSummary(frame.filename, frame.lineno, frame.name, line="")
            for frame in part.stack
        ]
        pending += filter(None, (part.__cause__, part.__context__, *(part.exceptions or ())))
    return list(summary.format())


def _drop_locations(parts: list[str]) -> list[str]:
    """Return the parts of a traceback that do not quote the source."""
    return [part for part in parts if not part.lstrip(" |").startswith('File "')]


def printable(text: str) -> str:
    """Escape control characters and line breaks as in JSON, so that a terminal does not interpret them."""
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() else json.dumps(c)[1:-1] for c in text)


def indent_lines(text: str) -> str:
    """Escape a text like ``printable``, but keep its line breaks. No further line can pass for a log entry."""
    return "\n  ".join(map(printable, text.rstrip("\n").split("\n")))


class _Lines(UserString):
    """An argument of a log record that is already escaped."""


def redacted_in(message: str, words: Iterable[str]) -> str:
    """Mask the credentials of known URLs in ``message``, and return the masked message.

    ``words`` lists the strings to look for: URLs, connection strings, or command-line options such
    as ``--log=URL``.
    """
    for word in words:
        for address in (word, word.partition("=")[2]):
            masked = redacted(address)
            if masked != address:
                message = message.replace(address, masked).replace(repr(address), repr(masked))
    return message


def _mask_query_parameter(pair: str) -> str:
    name, equals, _ = pair.partition("=")
    return f"{name}={HIDDEN}" if equals and _SECRET.search(unquote(name)) else pair


def _mask_field(match: re.Match[str]) -> str:
    return f"{match['name']}={HIDDEN}" if _SECRET.search(match["name"]) else match[0]


def _escape_arguments(record: logging.LogRecord) -> bool:
    """Keep the keys, types and errors in Landed's log records from adding lines, in any handler."""
    if isinstance(record.args, tuple):
        record.args = tuple(
            printable(value) if isinstance(value, str) else value for value in record.args
        )
    if record.exc_info and (error := record.exc_info[1]) is not None:
        parts = traceback.format_exception(error)
        if not all(text.strip("\n").isprintable() for text in _drop_locations(parts)):
            # A formatter prints this instead. An error tracker still gets the exception.
            record.exc_text = indent_lines("".join(parts))
    return True


for _logger in ("", ".admin", ".alerts", ".blocking", ".incidents", ".outbox"):
    logging.getLogger(f"landed{_logger}").addFilter(_escape_arguments)
