"""A mail server in memory, which the real ``smtplib`` talks to."""

from __future__ import annotations

import io
import smtplib


class MailServer:
    """It accepts each mail, unless ``replies`` has a code for its recipient. With 0, it sends no reply."""

    def __init__(self, replies: dict[str, int] | None = None) -> None:
        self.replies = replies or {}
        self.accepted: list[str] = []

    def connect(self) -> smtplib.SMTP:
        """Return a client that is connected to this server."""
        smtp = smtplib.SMTP(local_hostname="shop")
        smtp.sock = _Connection(self)
        return smtp

    def send(self, *recipients: str) -> None:
        """Send one mail to each recipient, over one connection."""
        with self.connect() as smtp:
            for recipient in recipients:
                smtp.sendmail("shop", recipient, "Your invoice")


class _Connection(io.BytesIO):
    def __init__(self, server: MailServer) -> None:
        super().__init__()
        self._server = server
        self._recipient = ""

    def makefile(self, _mode: str) -> _Connection:
        return self

    def sendall(self, data: bytes) -> None:
        code = {b"data": 354, b"quit": 221}.get(data[:4].lower(), 250)
        if data.lower().startswith(b"rcpt"):
            self._recipient = data.partition(b"<")[2].partition(b">")[0].decode()
        elif data.endswith(b"\r\n.\r\n"):
            code = self._server.replies.get(self._recipient, 250)
            if code in (0, 250):
                self._server.accepted.append(self._recipient)
        self.seek(0)
        self.truncate()
        self.write(b"%d reply\r\n" % code if code else b"")
        self.seek(0)
