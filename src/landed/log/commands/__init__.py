"""``SafeLoop``, which executes a command: catch up, decide, write, and retry when that is safe."""
