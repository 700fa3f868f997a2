"""Internal utilities, such as errors, settings, clocks, fingerprints and encryption keys."""
