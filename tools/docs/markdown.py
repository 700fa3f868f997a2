"""The Markdown that the generators of the reference share."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence


def table(header: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    return "\n".join(
        "| " + " | ".join(" ".join(str(cell).split()).replace("|", "\\|") for cell in row) + " |"
        for row in (header, ["---"] * len(header), *rows)
    )


def prose(text: str) -> str:
    """Convert plain text to one line of Markdown. Options and variables are formatted as code."""
    text = re.sub(r":(?:attr|class|exc|func|meth):(?=`)", "", " ".join(text.split()))
    parts = re.split(r"(`+[^`]+`+|(?<![\w-])--[a-z][\w-]*|\$?\bLANDED_\w+)", text)
    parts[::2] = [re.sub(r"([*<\[\\])", r"\\\1", part) for part in parts[::2]]
    parts[1::2] = [f"`{part.strip('`')}`" for part in parts[1::2]]
    return "".join(parts)


def summary(docstring: str) -> str:
    """Return the first paragraph of a docstring."""
    return prose(docstring.partition("\n\n")[0])


def anchor(heading: str) -> str:
    """Return the anchor that GitHub gives to a heading."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
