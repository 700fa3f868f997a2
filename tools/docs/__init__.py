"""The Sphinx extension of the documentation site, and the generators of its reference pages."""
