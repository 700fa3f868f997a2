"""A disk that fails, tears writes and loses power."""
