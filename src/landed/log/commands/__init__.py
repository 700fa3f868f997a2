"""``SafeLoop``, the specification's write loop, for your own event encoding and projection."""
