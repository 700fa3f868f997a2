"""Classification of SQL statements by their text."""

import re
from typing import Final

_WRITE: Final = re.compile(
    r"(?>[\s(]|--[^\n]*|/\*.*?\*/)*(?:with\b.*?[()]\s*)?"
    r"(?:insert|update|delete|merge|replace|truncate|create|alter|drop|call)\s",
    re.DOTALL | re.IGNORECASE,
)


def is_write(statement: object) -> bool:
    """Return whether a statement changes rows or tables. A write inside a function is not detected."""
    return _WRITE.match(str(statement)) is not None
