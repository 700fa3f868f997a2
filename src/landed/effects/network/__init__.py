"""The HTTP transports, and the recording of the requests that an SDK sends."""
