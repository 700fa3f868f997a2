"""Real Mailpit, MinIO and Gitea servers on the loopback address, with readers of their own records."""

from __future__ import annotations

import json
import os
import shutil
import sqlite3
import subprocess
import tempfile
import time
from base64 import b64encode
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Any, Self
from uuid import uuid4

import httpx
import pytest

from tests.support.brokers import WATCH, free_ports
from tests.support.postgres import NOBODY, in_memory
from tests.system.providers.lossy_proxy import LossyProxy

_READY_S = 180.0


class Server(ExitStack):
    """A server that runs within a ``with`` block. If its program is missing, the test is skipped."""

    program: str

    def __init__(self) -> None:
        super().__init__()
        if (path := shutil.which(self.program)) is None:
            pytest.skip(f"{self.program} is not installed; .ci/install gets it from conda-forge")
        self._path = Path(path).resolve()
        (self.port,) = free_ports(1)
        self.url = f"http://127.0.0.1:{self.port}"

    def __enter__(self) -> Self:
        # Not pytest's temporary folder, which only its owner can enter.
        folder = tempfile.TemporaryDirectory(
            prefix=f"{self.program}-", dir=in_memory(), ignore_cleanup_errors=True
        )
        self.home = Path(self.enter_context(folder))
        self.http = self.enter_context(httpx.Client(base_url=self.url, timeout=60, trust_env=False))
        try:
            self._start()
        except BaseException:
            self.close()
            raise
        return self

    def _start(self) -> None:
        raise NotImplementedError

    def _process_options(self, **variables: str) -> dict[str, Any]:
        """Return arguments for ``subprocess`` that hide the developer's settings, such as a proxy."""
        path = f"{self._path.parent}{os.pathsep}{os.environ['PATH']}"  # conda-forge's git is there
        return {"cwd": self.home, "env": {"PATH": path, "HOME": str(self.home), **variables}}

    def _launch(self, arguments: list[str], ready_path: str, **variables: str) -> None:
        log = self.home / "server.log"
        with log.open("wb") as output:
            process = subprocess.Popen(
                ["sh", "-c", WATCH, "watch", self._path, *arguments],
                start_new_session=True,
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=output,
                **self._process_options(**variables),
            )
        self.callback(process.communicate, timeout=60)
        deadline = time.monotonic() + _READY_S
        while True:
            with suppress(httpx.TransportError):
                if self.http.get(ready_path).is_success:
                    return
            is_starting = process.poll() is None and time.monotonic() < deadline
            assert is_starting, f"{self.program} did not start: {log.read_text()[-3000:]}"
            time.sleep(0.05)


class Mailpit(Server):
    """A mail server that accepts only recipients at example.org."""

    program = "mailpit"

    def _start(self) -> None:
        self.smtp_port = next(port for port in free_ports(2) if port != self.port)
        arguments = [
            f"--listen=127.0.0.1:{self.port}",
            f"--smtp=127.0.0.1:{self.smtp_port}",
            "--database=mail.db",
            r"--smtp-allowed-recipients=@example\.org$",
            "--enable-chaos",
            "--disable-version-check",
            "--smtp-disable-rdns",
        ]
        self._launch(arguments, "/readyz")

    def reject(self, stage: str, code: int) -> None:
        """Reply with ``code`` to each ``Sender`` or ``Recipient``, until ``accept`` is called."""
        trigger = {"ErrorCode": code, "Probability": 100}
        self.http.put("/api/v1/chaos", json={stage: trigger}).raise_for_status()

    def accept(self) -> None:
        self.http.put("/api/v1/chaos", json={}).raise_for_status()

    def list_recipients(self) -> list[str]:
        """Return the recipients of all stored mails."""
        mails = self.http.get("/api/v1/messages").raise_for_status().json()["messages"]
        # Mailpit lists a recipient of the envelope under Bcc if no header names it.
        return sorted(to["Address"] for mail in mails for to in mail["Bcc"] or [])


class Minio(Server):
    """An S3 server. It posts a bucket's notifications through ``webhook_proxy``, until it gets a 2xx."""

    program = "minio"
    TOKEN = "token-of-the-notifications"

    def _start(self) -> None:
        self._boto3 = pytest.importorskip("boto3", reason="boto3 is in the dependency group slow")
        # MinIO reads the webhook's URL at startup, so each test sets the proxy's target instead.
        self.webhook_proxy = self.enter_context(LossyProxy(0))
        self._launch(
            ["server", f"--address=127.0.0.1:{self.port}", "data"],
            "/minio/health/cluster",
            MINIO_ROOT_USER="minio",
            MINIO_ROOT_PASSWORD="minio-password",
            MINIO_BROWSER="off",
            MINIO_UPDATE="off",
            MINIO_CI_CD="on",  # allocates less memory
            MINIO_NOTIFY_WEBHOOK_ENABLE_SHOP="on",
            MINIO_NOTIFY_WEBHOOK_ENDPOINT_SHOP=f"{self.webhook_proxy.url}/minio",
            MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_SHOP=self.TOKEN,
            MINIO_NOTIFY_WEBHOOK_QUEUE_DIR_SHOP=str(self.home / "queue"),
        )
        self.s3 = self.connect(self.url)

    def connect(self, url: str) -> Any:
        """Return a boto3 client with the default retries."""
        keys = {"aws_access_key_id": "minio", "aws_secret_access_key": "minio-password"}
        client = self._boto3.client("s3", endpoint_url=url, region_name="us-east-1", **keys)
        return self.enter_context(closing(client))

    def create_bucket(self) -> str:
        """Create a bucket that stores each write as a version, and return its name."""
        self.s3.create_bucket(Bucket=(name := uuid4().hex))
        self.s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
        return name

    def read_versions(self, bucket: str, key: str) -> list[bytes]:
        """Return the content of each version of an object, newest first."""
        versions = self.s3.list_object_versions(Bucket=bucket, Prefix=key).get("Versions", [])
        ids = [version["VersionId"] for version in versions]
        return [
            self.s3.get_object(Bucket=bucket, Key=key, VersionId=id)["Body"].read() for id in ids
        ]

    def subscribe(self, bucket: str) -> None:
        """Send a notification for each object that is created in a bucket."""
        queue = {"QueueArn": "arn:minio:sqs::SHOP:webhook", "Events": ["s3:ObjectCreated:*"]}
        self.s3.put_bucket_notification_configuration(
            Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [queue]}
        )

    def has_notifications(self) -> bool:
        """Return whether a notification still waits for its 2xx."""
        return any((self.home / "queue").glob("*/*"))


class Gitea(Server):
    """A Git forge with the user ``ann``. Repositories are named by their path in its API."""

    program = "gitea"
    HEADERS = (("authorization", f"Basic {b64encode(b'ann:ann-password').decode()}"),)

    def _process_options(self, **variables: str) -> dict[str, Any]:
        options = super()._process_options(GITEA_WORK_DIR=str(self.home), **variables)
        if os.geteuid() == 0:  # Gitea refuses to run as root
            options |= {"user": NOBODY, "group": NOBODY, "extra_groups": []}
        return options

    def _start(self) -> None:
        settings = self.home / "app.ini"
        settings.write_text(f"""
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {self.port}
ROOT_URL = {self.url}/
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
PATH = {self.home / "gitea.db"}
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 60000
[security]
INSTALL_LOCK = true
; The cheapest hash, because each request has the password.
PASSWORD_HASH_ALGO = pbkdf2_v1
[webhook]
ALLOWED_HOST_LIST = loopback
DELIVER_TIMEOUT = 60
[cron.update_checker]
ENABLED = false
[actions]
ENABLED = false
""")
        if os.geteuid() == 0:
            for path in (self.home, settings):
                os.chown(path, NOBODY, NOBODY)
        self._launch([f"--config={settings}", "web"], "/api/healthz")
        account = "--username=ann --password=ann-password --email=ann@example.org"
        command = f"admin user create {account} --must-change-password=false"
        created = subprocess.run(
            [self._path, f"--config={settings}", *command.split()],
            capture_output=True,
            timeout=_READY_S,
            check=False,
            **self._process_options(),
        )
        assert created.returncode == 0, created.stdout + created.stderr

    def call(self, method: str, path: str, **fields: object) -> Any:
        """Call the API as ``ann``, and return the response's JSON."""
        response = self.http.request(method, f"/api/v1{path}", json=fields, headers=self.HEADERS)
        return response.raise_for_status().json()

    def create_repository(self) -> str:
        return f"/repos/{self.call('POST', '/user/repos', name=uuid4().hex)['full_name']}"

    def add_webhook(self, repository: str, url: str, secret: str, content_type: str) -> int:
        """Subscribe to the events about issues, and return the webhook's id."""
        config = {"url": url, "secret": secret, "content_type": content_type}
        fields = {"type": "gitea", "active": True, "events": ["issues"], "config": config}
        return int(self.call("POST", f"{repository}/hooks", **fields)["id"])

    def list_delivery_statuses(self, webhook: int) -> list[int]:
        """Return the status of each finished delivery. The API lacks them, so read the database."""
        query = "SELECT response_content FROM hook_task WHERE hook_id = ? ORDER BY id"
        uri = f"file:{self.home / 'gitea.db'}?mode=ro"
        with closing(sqlite3.connect(uri, uri=True, timeout=60)) as db:
            return [json.loads(text)["status"] for (text,) in db.execute(query, [webhook]) if text]

    def list_comments(self, repository: str) -> list[str]:
        return [comment["body"] for comment in self.call("GET", f"{repository}/issues/comments")]
