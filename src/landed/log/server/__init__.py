"""The log server, which exposes a storage engine over TCP, TLS or a Unix socket."""

from landed.log.server.listener import Server, serve

__all__ = ["Server", "serve"]
