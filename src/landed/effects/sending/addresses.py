"""The check for URLs that an application's users supply: they must not point into its network."""

from __future__ import annotations

import ipaddress
import socket

import httpx


def pin_public_address(request: httpx.Request) -> httpx.Request:
    """Return a copy of the request that connects to a public IP address of its host.

    The name is resolved once, so that a second DNS response cannot point elsewhere. This blocks.

    Raises:
        httpx.ConnectError: The host cannot be resolved, or one of its addresses is not public.
    """
    url = request.url
    if url.scheme not in ("http", "https") or not url.host:
        raise httpx.UnsupportedProtocol("only http and https URLs are called")
    name = url.raw_host.decode("ascii")
    try:
        found = socket.getaddrinfo(name, url.port, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError) as e:
        raise httpx.ConnectError(f"{name} cannot be resolved: {e}") from e
    addresses = [str(entry[4][0]) for entry in found]
    if private := [address for address in addresses if not is_public(address)]:
        raise httpx.ConnectError(f"{name} points to {', '.join(private)}, which is not public")
    return httpx.Request(
        request.method,
        url.copy_with(host=addresses[0]),
        headers=request.headers,
        stream=request.stream,
        extensions={**request.extensions, "sni_hostname": name},
    )


def is_public(address: str) -> bool:
    """Say whether an address lies outside: no private, loopback, link-local or reserved one."""
    try:
        ip = ipaddress.ip_address(address.partition("%")[0])
    except ValueError:
        return False
    mapped = getattr(ip, "ipv4_mapped", None)
    ip = ip if mapped is None else mapped
    return ip.is_global and not ip.is_multicast
