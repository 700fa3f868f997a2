"""Internal utilities: IDs, errors, clocks, fingerprints and PostgreSQL connections."""
