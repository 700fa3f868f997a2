"""A run told as text or drawn as a page."""
