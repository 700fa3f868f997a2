"""A subscription service. README.md has a tour."""
