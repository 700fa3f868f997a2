"""The Sphinx extension of the documentation site."""

from __future__ import annotations

import re

from docutils import nodes
from sphinx.application import Sphinx


def write_llms_txt(app: Sphinx, _error: Exception | None) -> None:
    """Serve the one page as Markdown for coding assistants (llmstxt.org), with links to the site's pages."""
    page = (app.srcdir / "one-page.md").read_text("utf-8")
    (app.outdir / "llms.txt").write_text(re.sub(r"\.md(?=[#)])", ".html", page), "utf-8")


def hide_development_pages(app: Sphinx, _doctree: nodes.document) -> None:
    """Leave the pages for contributors out of the search, where they would outrank the guides."""
    if app.env.docname.startswith("development/"):
        app.env.metadata[app.env.docname]["no-search"] = ""


def setup(app: Sphinx) -> None:
    app.setup_extension("tools.docs.links")
    app.connect("build-finished", write_llms_txt)
    app.connect("doctree-read", hide_development_pages)
