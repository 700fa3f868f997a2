"""TLS 1.3 contexts for servers and clients."""

from __future__ import annotations

import ssl
from pathlib import Path

from landed.shared.errors import ConfigurationError


def server_context(
    certificate: Path, key: Path, *, client_ca: Path | None = None
) -> ssl.SSLContext:
    """Return a server context. With ``client_ca``, clients need a certificate from that CA.

    To renew the certificate, call ``load_certificate`` on the same context.

    Raises:
        ConfigurationError: A file cannot be read, or the key does not match the certificate.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    load_certificate(context, certificate, key)
    if client_ca is not None:
        _trust(context, client_ca)
        context.verify_mode = ssl.CERT_REQUIRED
    return context


def client_context(
    *, ca: Path | None = None, certificate: Path | None = None, key: Path | None = None
) -> ssl.SSLContext:
    """Return a client context that verifies the server against ``ca`` or the system's CAs.

    Raises:
        ConfigurationError: A file cannot be read, or the key does not match the certificate.
    """
    context = (
        ssl.create_default_context() if ca is None else ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    )
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    if ca is not None:
        _trust(context, ca)
    if certificate is not None:
        load_certificate(context, certificate, key or certificate)
    return context


def load_certificate(context: ssl.SSLContext, certificate: Path, key: Path) -> None:
    """Load a certificate and its key for new connections.

    Raises:
        ConfigurationError: A file cannot be read, or the key does not match the certificate. The
            context is unchanged.
    """
    try:
        # Try a temporary context first, because a failed load discards the old certificate.
        for one in (ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), context):
            one.load_cert_chain(certificate, key, password=_no_password)
    except (OSError, ValueError) as error:
        raise ConfigurationError(
            f"Cannot load {certificate} and {key} as a PEM certificate and its key: {error}"
        ) from None


def _trust(context: ssl.SSLContext, ca: Path) -> None:
    try:
        context.load_verify_locations(ca)
    except OSError as error:
        raise ConfigurationError(f"Cannot load PEM certificates from {ca}: {error}") from None


def _no_password() -> str:
    """Fail instead of letting OpenSSL prompt for a password."""
    raise ValueError(
        "the key is encrypted. Store it without a password, readable only by its owner."
    )
