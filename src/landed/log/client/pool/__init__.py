"""A connection pool for log servers. It never resends a write that may have been received."""
