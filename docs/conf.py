"""Sphinx configuration. Build with ``make docs``. Neither the build nor the site uses a network."""

import sys
from importlib.metadata import version as installed_version
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1]))

project = "Landed"
release = installed_version("landed")
extensions = ["myst_parser", "sphinx_copybutton", "tools.docs.extension"]
nitpicky = True
highlight_language = "text"

myst_enable_extensions = ["alert"]  # > [!WARNING], which GitHub also renders as a box
myst_heading_anchors = 4  # the same anchors as on GitHub
myst_url_schemes = ["http", "https", "mailto", "repo"]

html_theme = "furo"
html_title = "Landed"
html_static_path = ["_static"]
html_css_files = ["site.css"]
html_js_files = ["site.js"]
html_copy_source = False
html_show_copyright = False
html_show_sphinx = False
