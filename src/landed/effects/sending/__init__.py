"""Attempts: each is recorded, sent with no transaction open, and completed. Start with executor.py."""
