"""Insert the generated reference into pages, and adapt autodoc to Landed's public names."""

from __future__ import annotations

import enum
import inspect
from typing import Any

from docutils import nodes
from sphinx import addnodes
from sphinx.application import Sphinx
from sphinx.environment import BuildEnvironment

from tools.docs import reference

INTERNAL_ARGUMENTS = ("runtime", "intake", "recorder", "inner", "store", "sql")
"""A class that takes one of these first is created by Landed, so its constructor is not shown."""


def expand_markers(_app: Sphinx, _docname: str, source: list[str]) -> None:
    source[0] = reference.expand(source[0])


def hide_constructor(_app: Sphinx, what: str, _name: str, value: Any, *rest: Any) -> Any:
    if what != "class":
        return None
    first = (rest[1] or "(*args").removeprefix("(").partition(":")[0]
    is_hidden = issubclass(value, enum.Enum) or first.startswith((*INTERNAL_ARGUMENTS, "*args"))
    return ("", None) if is_hidden else None


def drop_builtin_docstring(_app: Sphinx, _what: str, _name: str, value: Any, *rest: Any) -> None:
    lines = rest[1]
    if lines and lines[0].startswith("Alias for field number"):
        lines.clear()
    elif inspect.isclass(value) and lines and lines[0].startswith(f"{value.__name__}("):
        lines.clear()  # the signature, which a dataclass or named tuple uses as a default


def resolve_type(
    app: Sphinx, env: BuildEnvironment, node: addnodes.pending_xref, text: nodes.Element
) -> nodes.Element | None:
    """Link a type in a signature to its public name. Show other types without a link.

    A reference that a page or a docstring makes explicitly must resolve.
    """
    if node.get("refdomain") != "py" or "refwarn" in node:
        return None
    domain, name = env.domains.python_domain, node["reftarget"]
    if name.startswith("landed.") or "." not in name:
        suffix = "." + name.rpartition(".")[2]
        found = [
            each
            for each, entry in domain.objects.items()
            if each.endswith(suffix) and not entry.aliased and entry.objtype in ("exception", "data")
        ]
        if len(found) == 1:
            source = node.get("refdoc", env.docname)
            return domain.resolve_xref(env, source, app.builder, "obj", found[0], node, text)
    return text


def setup(app: Sphinx) -> None:
    app.setup_extension("tools.docs.links")
    app.connect("source-read", expand_markers)
    app.connect("autodoc-process-signature", hide_constructor)
    app.connect("autodoc-process-docstring", drop_builtin_docstring)
    app.connect("missing-reference", resolve_type, priority=900)
