"""The lifetime of stored data: retention, erasure and disk usage."""
