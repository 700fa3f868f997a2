"""The interactive demo of lost responses and safe retries. Run it with ``python -m demo``."""
