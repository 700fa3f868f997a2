"""Opening of connections to the log, with checks of the server's settings."""

from __future__ import annotations

from typing import Any, Final

import psycopg

from landed.log.limits import Limits
from landed.log.storage.interface import LogIdentity
from landed.log.storage.postgres.feed_positions import sync_identity
from landed.log.storage.postgres.schema import PART, RIGHTS, STEPS
from landed.shared.errors import ConfigurationError
from landed.shared.instrumentation import EventCallback
from landed.shared.postgres.checks import (
    ServerSettings,
    check_privileges,
    check_server,
    open_connection,
    query_settings,
)
from landed.shared.postgres.dsn import Dsn
from landed.shared.postgres.migrate import migrate

OPTIONS: Final = ("accept_data_loss", "migrate", "prepare")
"""URL options in addition to libpq's.

- ``accept_data_loss``: allow server settings that can lose acknowledged writes.
- ``migrate``: create missing tables. Turn it off if you run ``landed migrate`` separately.
- ``prepare``: use prepared statements. Turn it off for poolers that do not support them.
"""

_WEAK_COMMITS: Final = ("local", "remote_write")


class Sessions:
    """A factory for connections to one log."""

    def __init__(
        self, dsn: Dsn, *, limits: Limits, on_event: EventCallback, accept_data_loss: bool = False
    ) -> None:
        """Create the factory without connecting."""
        self.dsn = dsn
        self._limits = limits
        self._on_event = on_event
        self._accepts_loss = accept_data_loss or _switch(dsn, "accept_data_loss", default=False)
        self.prepares = _switch(dsn, "prepare", default=True)
        """Whether statements are prepared."""
        self._is_first = True

    def open_writer(self) -> tuple[psycopg.Connection[Any], LogIdentity, str]:
        """Open a connection for commits. The first call also migrates the schema.

        Returns:
            The connection, the log's identity, and the ``synchronous_commit`` value to use.

        Raises:
            ConfigurationError: The server is too old, is read-only or can lose acknowledged writes,
                or the role lacks privileges.
            IncompatibleStorageError: The schema is newer, or the sharding settings differ.
            StorageError: The connection or a query failed.
        """
        connection = self.open_reader()
        try:
            server = query_settings(connection)
            check_server(server)
            commits = self._commits_of(server)
            if self._is_first:
                may_migrate = _switch(self.dsn, "migrate", default=True)
                migrate(connection, PART, STEPS, is_allowed=may_migrate)
                check_privileges(connection, RIGHTS, may_only_read=True)
            identity = sync_identity(connection, self._limits)
        except BaseException:
            connection.close()
            raise
        if self._is_first:
            self._is_first = False
            self._on_event(
                "engine.opened",
                {"database": self.dsn.label, "acknowledged": describe_durability(server)},
            )
        return connection, identity, commits

    def open_reader(self) -> psycopg.Connection[Any]:
        """Open a connection for reads.

        Raises:
            StorageError: The connection failed.
        """
        connection = open_connection(self.dsn)
        # StatementPipeline prepares its own statements, which the driver would deallocate.
        connection.prepare_threshold = None
        return connection

    def stop_preparing(self) -> None:
        """Disable prepared statements after a pooler has lost one."""
        if self.prepares:
            self.prepares = False
            self._on_event(
                "engine.unprepared", {"why": "a pooler does not keep prepared statements"}
            )

    def _commits_of(self, server: ServerSettings) -> str:
        """Return the server's ``synchronous_commit`` value, raising weaker replica modes to "on"."""
        if server.unsafe_settings and not self._accepts_loss:
            raise ConfigurationError(
                f"The server can lose acknowledged writes ({', '.join(server.unsafe_settings)}). "
                "Change these settings, or pass --accept-data-loss (in a URL: "
                "?accept_data_loss=true)."
            )
        setting = server.synchronous_commit
        return "on" if setting in _WEAK_COMMITS else setting


def describe_durability(server: ServerSettings) -> str:
    """Return a description of the durability that the server guarantees for a commit."""
    if server.unsafe_settings:
        return (
            f"no durability: with {', '.join(server.unsafe_settings)}, a server crash can lose "
            "acknowledged writes"
        )
    if server.standby_names:
        return (
            "the write is on the primary's disk and on the standbys required by "
            f"synchronous_standby_names={server.standby_names!r}, so it survives the loss of "
            "the primary"
        )
    return (
        "the write is on this server's disk, so it survives a server crash but not a disk "
        "failure (no synchronous standby is configured)"
    )


def _switch(dsn: Dsn, name: str, *, default: bool) -> bool:
    text = dsn.options.get(name)
    if text is None:
        return default
    if text.lower() in {"on", "true", "yes", "1"}:
        return True
    if text.lower() in {"off", "false", "no", "0"}:
        return False
    raise ConfigurationError(f"Option {name} must be true or false, not {text!r}.")
