"""The rows of effects and attempts. These functions run in their caller's transaction."""
