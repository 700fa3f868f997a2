"""Template tags, which `{% load landed %}` loads."""
