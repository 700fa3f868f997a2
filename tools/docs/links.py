"""Make links that work on GitHub work on the site as well.

Pages link to repository files by relative path. The site has no repository host to link to, so it
includes a highlighted copy of each linked file and a listing of each linked directory.
"""

from __future__ import annotations

import ast
import html
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from docutils import nodes
from sphinx.application import Sphinx
from sphinx.util import logging

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
INCLUDE = re.compile(r"<!-- include: (\S+) -->")
CODE_OR_LINK = re.compile(
    r"^ *```.*?^ *```$|\]\((?!\w+:|#|/)([^)#\s]+)(#[^)\s]*)?\)", re.MULTILINE | re.DOTALL
)
LEXERS = {".py": "python", ".js": "javascript", ".toml": "toml", ".json": "json", ".yml": "yaml"}
LEXERS |= {".yaml": "yaml", ".html": "html", ".ts": "typescript", ".sql": "sql"}
DEFINITIONS = (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)

logger = logging.getLogger(__name__)
linked: set[Path] = set()


@cache
def included_pages() -> dict[Path, Path]:
    """Map each Markdown file outside ``docs`` to the page that includes it."""
    return {
        (page.parent / found[1]).resolve(): page
        for page in DOCS.rglob("*.md")
        if (found := INCLUDE.search(page.read_text("utf-8")))
    }


def rewrite_links(app: Sphinx, docname: str, source: list[str]) -> None:
    page = Path(app.env.doc2path(docname))
    if found := INCLUDE.search(source[0]):
        page = (page.parent / found[1]).resolve()
        source[0] = page.read_text("utf-8")

    def rewrite(link: re.Match[str]) -> str:
        if link[1] is None:
            return link[0]
        target = (page.parent / link[1]).resolve()
        target = included_pages().get(target / "README.md", included_pages().get(target, target))
        if not target.exists():
            logger.warning("broken link: %s", link[1], location=docname)
        elif target.is_relative_to(DOCS) and target.suffix in (".md", ".png", ".svg"):
            return f"](/{target.relative_to(DOCS)}{link[2] or ''})"
        elif target.suffix in (".png", ".svg"):
            return f"](/../{target.relative_to(ROOT)})"
        elif link[2]:
            logger.warning("a source file has no anchors: %s", link[0], location=docname)
        else:
            linked.add(target)
        return f"](repo:{target.relative_to(ROOT)})"

    source[0] = CODE_OR_LINK.sub(rewrite, source[0])


def page_name(path: Path) -> str:
    # Static hosts often hide names that start with a dot.
    return "source/" + re.sub(r"(^|/)\.", r"\1_", str(path.relative_to(ROOT)))


@cache
def list_definitions(path: Path) -> dict[int, str]:
    """Return the names of a file's classes, functions and methods, by their first line."""
    lines: dict[str, int] = {}
    for node in ast.parse(path.read_bytes()).body:
        if isinstance(node, DEFINITIONS):
            lines[node.name] = node.lineno  # the last one wins, because it follows the overloads
        if isinstance(node, ast.ClassDef):
            methods = (one for one in node.body if isinstance(one, DEFINITIONS))
            lines |= {f"{node.name}.{method.name}": method.lineno for method in methods}
    return {line: name for name, line in lines.items()}


def resolve_links(app: Sphinx, doctree: nodes.document, docname: str) -> None:
    for link in doctree.findall(nodes.reference):
        if link.get("refuri", "").startswith("repo:"):
            path = ROOT / link["refuri"].removeprefix("repo:")
            link["refuri"] = app.builder.get_relative_uri(docname, page_name(path))
            if path.suffix == ".py" and link.astext() in list_definitions(path).values():
                link["refuri"] += f"#{link.astext()}"


def collect_source_pages(app: Sphinx) -> Iterator[tuple[str, dict[str, str], str]]:
    pending, seen = sorted(linked), set(linked)
    for path in pending:
        name = page_name(path)
        if path.is_dir():
            children = [child for child in sorted(path.iterdir()) if is_source(child)]
            pending += [child for child in children if child not in seen]
            seen.update(children)
            items = "".join(
                f'<li><a href="{app.builder.get_relative_uri(name, page_name(child))}">'
                f"<code>{html.escape(child.name)}{'/' * child.is_dir()}</code></a></li>"
                for child in children
            )
            body = f"<ul>{items}</ul>"
        else:
            lexer = LEXERS.get(path.suffix, "text")
            body = app.builder.highlighter.highlight_block(
                path.read_text("utf-8"), lexer, force=True
            )
            lines = body.split("\n")
            for line, definition in list_definitions(path).items() if lexer == "python" else ():
                lines[line - 1] = f'<span id="{definition}"></span>{lines[line - 1]}'
            body = "\n".join(lines)
        title = html.escape(str(path.relative_to(ROOT)))
        yield name, {"title": title, "body": f'<h1 class="path">{title}</h1>{body}'}, "page.html"


def is_source(path: Path) -> bool:
    if path.name.startswith((".", "__pycache__")):
        return False
    return path.is_dir() or path.suffix in (*LEXERS, ".md", ".txt")


def setup(app: Sphinx) -> None:
    app.connect("source-read", rewrite_links, priority=600)  # after other links are added
    app.connect("doctree-resolved", resolve_links)
    app.connect("html-collect-pages", collect_source_pages)
