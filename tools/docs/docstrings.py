"""Convert a docstring in Google's style to Markdown."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterator
from typing import Final

from tools.docs.markdown import prose

SECTION: Final = re.compile(r"^(Args|Attributes|Raises|Returns):\n((?: .*\n|\n)*)", re.MULTILINE)
ENTRY: Final = re.compile(r"^([\w*., ]+): (.*(?:\n+ .*)*)", re.MULTILINE)
LIST_ITEM: Final = re.compile(r"^(-|\d+\.) (.*(?:\n .*)*)", re.MULTILINE)


def link_pages(text: str) -> str:
    """Turn each path of a page into a link from a folder of ``docs``."""
    return re.sub(r"`?\bdocs/([\w/-]+\.md)`?", r"[\1](../\1)", text)


def format_description(text: str) -> str:
    """Return the description of an argument or an attribute, in which each item of a list starts a line."""
    return "<br>".join(link_pages(prose(part)) for part in re.split(r"\n *- ", text))


def read_section(docstring: str, title: str) -> dict[str, str]:
    """Return the descriptions in a section of a docstring, such as ``Args``, by name."""
    section = textwrap.dedent(dict(SECTION.findall(f"{docstring}\n")).get(title, ""))
    if unread := ENTRY.sub("", section).strip():
        raise ValueError(f'An entry of "{title}" lacks its name, or an indentation: {unread}')
    return dict(ENTRY.findall(section))


def format_docstring(docstring: str) -> Iterator[str]:
    """Yield the paragraphs of a docstring, without its attributes, which are listed with their types."""
    for paragraph in filter(None, SECTION.sub("", f"{docstring}\n").strip().split("\n\n")):
        if LIST_ITEM.match(paragraph):
            items = LIST_ITEM.findall(paragraph)
            yield "\n".join(f"{marker} {format_description(text)}" for marker, text in items)
        else:
            yield format_description(paragraph)
    for title, text in SECTION.findall(f"{docstring}\n"):
        if title == "Returns":
            yield f"**Returns:** {format_description(text)}"
        elif title != "Attributes":
            yield "**Arguments**" if title == "Args" else f"**{title}**"
            entries = read_section(docstring, title).items()
            yield "\n".join(f"- `{name}`: {format_description(text)}" for name, text in entries)
