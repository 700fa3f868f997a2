"""A run formatted as text or drawn as a page."""
