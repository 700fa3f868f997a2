"""The wire protocol: encoding and decoding of messages, without I/O."""
