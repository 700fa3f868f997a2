"""Classification of SQL statements by their text."""

import re
from typing import Final

_WRITE: Final = re.compile(
    r"(?>[\s(]|--[^\n]*|/\*.*?\*/)*(?:with\b.*?[()]\s*)?"
    r"(?:insert|update|delete|merge|replace|truncate|create|alter|drop|call)\s",
    re.DOTALL | re.IGNORECASE,
)
_TARGET: Final = re.compile(
    r"\s*(?:(?:insert|merge|replace)(?:\s+or\s+\w+)?\s+into|update(?:\s+or\s+\w+)?|delete\s+from)"
    r'(?:\s+only)?\s+((?:"[^"]*"|[\w.$])+)',
    re.IGNORECASE,
)


def bare_name(table: str) -> str:
    """Return a table's name in lower case, without its schema and quotes."""
    return table.replace('"', "").rpartition(".")[2].lower()


def find_target(statement: object) -> str | None:
    """Return the ``bare_name`` of the table that a plain INSERT, UPDATE or DELETE writes to, or None."""
    found = _TARGET.match(str(statement))
    return None if found is None else bare_name(found[1])


def is_write(statement: object) -> bool:
    """Return whether a statement changes rows or tables. A write inside a function is not detected."""
    return _WRITE.match(str(statement)) is not None
