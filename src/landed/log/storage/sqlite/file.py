"""Creating, validating and connecting to a SQLite log file."""

from __future__ import annotations

import errno
import os
import sqlite3
import stat
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import BinaryIO, Final, Literal
from urllib.parse import quote
from uuid import UUID, uuid4

from landed._internal.errors import (
    ConfigurationError,
    IncompatibleStorageError,
    StorageDamagedError,
    StorageError,
    StorageInUseError,
)
from landed._internal.process import OwnedByProcess, require_posix
from landed._internal.sqlite_files import create_private
from landed.log.limits import Limits
from landed.log.storage.sqlite.format import (
    APPLICATION_ID,
    HEADS_UNTIL,
    PAGE_BYTES,
    SCHEMA_VERSION,
    TABLES,
    decode_meta,
    meta_row,
)

# --- The lock file that gives one process exclusive use of a log.


class FileLock(OwnedByProcess):
    """An exclusive lock on a log, held from ``acquire`` to ``release``.

    The kernel releases it when the process exits, so a leftover lock file is harmless. The lock
    belongs to the open file, so a second open in the same process also fails.
    """

    __slots__ = ("_advice", "_descriptor", "_path")

    def __init__(self, log: Path, *, advice: str = "use landed log serve to share it") -> None:
        self._path = log.with_name(log.name + ".lock")
        self._advice = advice
        self._descriptor: int | None = None

    def acquire(self) -> None:
        """Acquire the lock without waiting.

        Raises:
            StorageInUseError: Another process holds the lock.
            ConfigurationError: The lock file cannot be created or locked.
        """
        require_posix("An event log or device queue in a SQLite file")
        import fcntl  # noqa: PLC0415  # not on Windows

        try:
            descriptor = os.open(self._path, os.O_RDWR | os.O_CREAT, 0o600)
        except OSError as error:
            raise ConfigurationError(
                f"Cannot create the lock file {self._path}: {error.strerror}. Put the log in "
                "a directory that this user can write to."
            ) from None
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            owner = os.pread(descriptor, 32, 0).decode("ascii", "replace").strip()
            os.close(descriptor)
            if error.errno not in {errno.EAGAIN, errno.EACCES}:
                raise ConfigurationError(
                    f"Cannot lock {self._path}: {error.strerror}. Put the log on a local "
                    "file system that supports file locks."
                ) from None
            whose = f"in use by pid {owner}" if owner else "in use by another process"
            raise StorageInUseError(
                f"{self._path.with_suffix('')} is {whose}: {self._advice}"
            ) from None
        os.ftruncate(descriptor, 0)
        os.pwrite(descriptor, f"{os.getpid()}\n".encode(), 0)
        self._descriptor = descriptor
        self.own()

    def release(self) -> None:
        """Release the lock. Calling this again does nothing.

        The lock file is not deleted, because another process may already have locked it.
        """
        descriptor, self._descriptor = self._descriptor, None
        if descriptor is not None:
            os.ftruncate(descriptor, 0)
            os.close(descriptor)

    def leave_to_parent(self) -> None:
        """Close a forked child's copy of the lock file descriptor. The parent keeps the lock."""
        descriptor, self._descriptor = self._descriptor, None
        if descriptor is not None:
            os.close(descriptor)


# --- Creating, validating and connecting to a SQLite log file.

BUSY_TIMEOUT_S: Final = 5.0
"""Time to wait for another application's lock on the file before failing."""
NEVER_WAIT: Final = "PRAGMA busy_timeout = 0"
WAIT_AGAIN: Final = f"PRAGMA busy_timeout = {int(BUSY_TIMEOUT_S * 1000)}"
WAL_PAGES: Final = 2_000
"""Size of the write-ahead log that triggers a checkpoint (8 MiB).

A checkpoint stalls one commit: 53 ms at this size, 100 ms at 4,000 pages, and 175 to 200 ms at
16,000. Larger sizes do not improve throughput, because few pages are written twice.
"""
DRIVER_ERRORS: Final = (sqlite3.Error, UnicodeDecodeError)
"""The driver raises ``UnicodeDecodeError`` when SQLite's error message quotes corrupt bytes."""
_EXTRA: Final = "SELECT name FROM sqlite_schema WHERE type IN ('trigger', 'view')"
_MAGIC: Final = b"SQLite format 3\x00"
_HEADER_BYTES: Final = 100
_SQLITE_MIN: Final = (3, 24, 0)


def resolve(path: str | os.PathLike[str]) -> Path:
    """Return the path of a log file with symlinks resolved, so that each file has one lock.

    Raises:
        ConfigurationError: The path is invalid, is not a regular file, or has hard links.
    """
    try:
        resolved = Path(path).expanduser().resolve()
        found = resolved.stat() if resolved.exists() else None
    except (OSError, ValueError) as error:
        raise ConfigurationError(f"Invalid log path {os.fspath(path)!r}: {error}") from None
    if not resolved.parent.is_dir():
        raise ConfigurationError(f"Directory {resolved.parent} does not exist. Create it first.")
    if found is None:
        return resolved
    if stat.S_ISDIR(found.st_mode):
        raise ConfigurationError(
            f"{resolved} is a directory. Specify a file in it, such as log.db."
        )
    if not stat.S_ISREG(found.st_mode):
        # A new log is renamed into place, which would replace even a device file.
        raise ConfigurationError(f"{resolved} is not a regular file. Specify another path.")
    if found.st_nlink > 1:
        # Each link would get its own lock and write-ahead log for the same pages.
        raise ConfigurationError(
            f"{resolved} has {found.st_nlink} hard links, but a log must have only one. "
            "Remove the other links or copy the file."
        )
    return resolved


def check_header(path: Path) -> bool:
    """Validate the file header. Return True for a log, and False if the file is missing or empty.

    Raises:
        ConfigurationError: The file is not readable and writable.
        IncompatibleStorageError: The file is not a Landed log.
        StorageDamagedError: The file is truncated.
    """
    try:
        with path.open("rb+") as file:
            header = file.read(_HEADER_BYTES)
            size = os.fstat(file.fileno()).st_size
    except FileNotFoundError:
        return False
    except OSError as error:
        raise ConfigurationError(
            f"Cannot open {path}: {error.strerror}. The log must be readable and writable."
        ) from None
    if not header:
        return False
    if len(header) < _HEADER_BYTES or not header.startswith(_MAGIC):
        raise IncompatibleStorageError(
            f"{path} is not a SQLite database. Specify a Landed log or a new file."
        )
    application = int.from_bytes(header[68:72])
    if application != APPLICATION_ID:
        raise IncompatibleStorageError(
            f"{path} is a SQLite database of another application (application id "
            f"{application:#010x}). Specify a Landed log or a new file."
        )
    if size < 2 * PAGE_BYTES:
        raise StorageDamagedError(
            f"{path} is truncated at {size} bytes. Restore it from a backup.", is_outcome_known=True
        )
    return True


def create(path: Path, limits: Limits, *, log_id: UUID | None = None) -> None:
    """Create an empty log atomically, by building a temporary file and renaming it.

    Raises:
        StorageError: The log could not be created. The temporary file is removed.
    """
    if sqlite3.sqlite_version_info < _SQLITE_MIN:
        raise ConfigurationError(
            f"SQLite {sqlite3.sqlite_version} is too old. Use a Python build with SQLite "
            "3.24 or newer."
        )
    leftover = path.with_name(path.name + "-wal")
    if leftover.exists() and leftover.stat().st_size:
        raise StorageDamagedError(
            f"{path} is missing, but {leftover.name} still exists and contains changes. "
            f"Restore the log file, or move {leftover.name} away to start a new log."
        )
    draft = path.with_name(path.name + ".new")
    draft.unlink(missing_ok=True)
    try:
        _build(draft, limits, log_id or uuid4())
        draft.replace(path)
        descriptor = os.open(path.parent, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
    except sqlite3.Error as error:
        raise translate_error(error, f"Cannot create {path}") from error
    except OSError as error:
        raise StorageError(f"Cannot create {path}: {error.strerror}") from error
    finally:
        draft.unlink(missing_ok=True)


def _build(draft: Path, limits: Limits, log_id: UUID) -> None:
    create_private(draft)
    connection = sqlite3.connect(draft, isolation_level=None)
    try:
        connection.execute(f"PRAGMA page_size = {PAGE_BYTES}")
        connection.execute("PRAGMA auto_vacuum = INCREMENTAL")
        _set_durable(connection)
        connection.execute("BEGIN IMMEDIATE")
        connection.execute(f"PRAGMA application_id = {APPLICATION_ID}")
        connection.execute(f"PRAGMA user_version = {SCHEMA_VERSION}")
        for table in TABLES:
            connection.execute(table)
        settings = {
            "log_id": str(log_id),
            "restore_epoch": "0",
            "num_shards": str(limits.num_shards),
            "routing_rule": limits.routing_rule,
            HEADS_UNTIL: "0",
        }
        connection.executemany(
            "INSERT INTO meta VALUES (?, ?, ?)", [meta_row(*item) for item in settings.items()]
        )
        connection.execute("COMMIT")
        connection.execute("PRAGMA journal_mode = WAL")
    finally:
        connection.close()


def connect(
    path: Path, *, cache_kib: int, is_writer: bool = False, mode: Literal["ro", "rw"] = "rw"
) -> sqlite3.Connection:
    """Open a connection with the log's standard settings. It is read-only unless ``is_writer``.

    Transactions are explicit. The driver's implicit transactions start as reads, and upgrading one
    to a write can fail regardless of the busy timeout.

    Raises:
        StorageError: The file cannot be opened.
    """
    try:
        connection = sqlite3.connect(
            f"file:{quote(str(path))}?mode={mode}",
            uri=True,
            isolation_level=None,
            timeout=BUSY_TIMEOUT_S,
            check_same_thread=False,
            cached_statements=64,
        )
    except sqlite3.Error as error:
        raise translate_error(error, f"Cannot open {path}") from error
    try:
        _set_durable(connection)
        connection.execute(f"PRAGMA cache_size = -{cache_kib}")
        connection.execute("PRAGMA trusted_schema = OFF")
        connection.execute("PRAGMA cell_size_check = ON")
        if is_writer:
            connection.execute("PRAGMA secure_delete = ON")  # overwrite deleted data
            connection.execute("PRAGMA journal_mode = WAL")
            connection.execute(f"PRAGMA wal_autocheckpoint = {WAL_PAGES}")
            # The WAL grows while a reader blocks checkpoints, and would otherwise keep that size.
            connection.execute(f"PRAGMA journal_size_limit = {2 * WAL_PAGES * PAGE_BYTES}")
        else:
            connection.execute("PRAGMA query_only = ON")
    except DRIVER_ERRORS as error:
        connection.close()
        raise translate_error(error, f"Cannot open {path}") from error
    return connection


def _set_durable(connection: sqlite3.Connection) -> None:
    """Make SQLite flush every commit on this connection to disk."""
    connection.execute("PRAGMA synchronous = FULL")
    connection.execute("PRAGMA fullfsync = ON")
    connection.execute("PRAGMA checkpoint_fullfsync = ON")


def read_meta(connection: sqlite3.Connection, path: Path) -> dict[str, str]:
    """Check the file's schema version and return its ``meta`` table as a dictionary.

    The keys include ``log_id``, ``num_shards`` and ``routing_rule``.

    Raises:
        StorageError: The file system does not support a write-ahead log.
        IncompatibleStorageError: The schema version differs, or the file has triggers or views.
        StorageDamagedError: The settings are corrupt.
    """
    try:
        (mode,) = connection.execute("PRAGMA journal_mode").fetchone()
        (version,) = connection.execute("PRAGMA user_version").fetchone()
        if version != SCHEMA_VERSION:
            raise IncompatibleStorageError(
                f"{path} has schema version {version}, but this version of Landed requires "
                f"{SCHEMA_VERSION}. Open it with the version of Landed that created it."
            )
        if mode != "wal":
            raise StorageError(
                f"{path} cannot use a write-ahead log (journal mode {mode!r}). Put it on a "
                "local file system."
            )
        rows = connection.execute("SELECT name, value, row_check FROM meta").fetchall()
        extra = connection.execute(_EXTRA).fetchall()
    except DRIVER_ERRORS as error:
        raise translate_error(error, f"Cannot read {path}") from error
    if extra:
        names = ", ".join(str(name) for (name,) in extra)
        raise IncompatibleStorageError(
            f"{path} has unexpected triggers or views that could alter writes: {names}. Drop "
            "them, then run `landed log verify PATH`."
        )
    settings = dict(decode_meta(row) for row in rows)
    if (
        missing := {"log_id", "restore_epoch", "num_shards", "routing_rule", HEADS_UNTIL}
        - settings.keys()
    ):
        raise StorageDamagedError(
            f"{path} is missing the settings {', '.join(sorted(missing))}. Restore it from a "
            "backup."
        )
    return settings


def flush_recovered_wal(connection: sqlite3.Connection, path: Path) -> None:
    """Flush SQLite's write-ahead log to disk when the log file is opened, then checkpoint it.

    A killed process may have written a commit without flushing it. Clients must not see that commit
    until it is durable. The checkpoint is skipped if the disk is full, so that reads still work.
    See rule C10 in docs/development/rules.

    Raises:
        StorageError: The flush failed.
        sqlite3.Error: The checkpoint failed for a reason other than a full disk.
    """
    try:
        descriptor = os.open(path.with_name(path.name + "-wal"), os.O_RDWR)
    except FileNotFoundError:
        return
    try:
        os.fsync(descriptor)
    except OSError as error:
        raise StorageError(f"Cannot flush {path.name}-wal: {error.strerror}") from error
    finally:
        os.close(descriptor)
    try:
        connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
    except sqlite3.Error as error:
        if getattr(error, "sqlite_errorcode", 0) & 0xFF != sqlite3.SQLITE_FULL:
            raise


def check_sharding(settings: dict[str, str], limits: Limits, path: Path) -> None:
    """Check that the sharding settings match those the log was created with.

    See rule G3 in docs/development/rules.

    Raises:
        IncompatibleStorageError: The shard count or routing rule differs.
    """
    for name, wanted in (
        ("num_shards", str(limits.num_shards)),
        ("routing_rule", limits.routing_rule),
    ):
        if settings[name] != wanted:
            raise IncompatibleStorageError(
                f"{path} was created with {name}={settings[name]}, not {wanted}, and this "
                f"setting cannot change. Start with --set {name}={settings[name]}"
            )


def translate_error(
    error: Exception, action: str, *, is_outcome_known: bool = True
) -> StorageError:
    """Convert a driver error to a ``StorageError`` whose message starts with ``action``."""
    damage = sqlite3.SQLITE_CORRUPT if isinstance(error, UnicodeDecodeError) else 0
    code = getattr(error, "sqlite_errorcode", damage)
    match code & 0xFF:
        case sqlite3.SQLITE_CORRUPT | sqlite3.SQLITE_NOTADB:
            return StorageDamagedError(
                (
                    f"{action}: the file is damaged ({error}). Stop the log and run `landed log "
                    "verify PATH`."
                ),
                is_outcome_known=is_outcome_known,
            )
        case sqlite3.SQLITE_FULL:
            text = "the disk is full. Nothing was written. Free some space and retry."
        case sqlite3.SQLITE_BUSY | sqlite3.SQLITE_LOCKED:
            text = f"another application has locked the file ({error}). Nothing was written."
        case sqlite3.SQLITE_READONLY | sqlite3.SQLITE_PERM | sqlite3.SQLITE_CANTOPEN:
            text = f"the file cannot be opened or written ({error}). Check its permissions."
        case _:
            text = str(error)
    return StorageError(f"{action}: {text}", is_outcome_known=is_outcome_known)


# --- Detection of a corrupt write-ahead log.
#
# SQLite silently discards everything after the first frame with a bad checksum, assuming an
# interrupted commit. One flipped bit can therefore discard acknowledged commits, whose versions would
# then be reused.

_CACHE_KIB: Final = 64
_WAL_HEADER_BYTES: Final = 32
_FRAME_HEADER_BYTES: Final = 24
_SALT: Final = slice(16, 24)
_FRAME_SALT: Final = slice(8, 16)
_FRAME_COMMIT: Final = slice(4, 8)
"""Nonzero in the last frame of a commit."""
_INDEX_LAST: Final = slice(16, 20)
"""The number of the last valid frame, in native byte order (see SQLite's walformat.html)."""


def check_wal_recovery(path: Path) -> None:
    """Check that SQLite's crash recovery did not silently drop committed transactions.

    SQLite ignores its write-ahead log (WAL) from the first corrupt frame onward. Normally that
    drops only the last, unfinished transaction. If the ignored part has a commit followed by more
    frames, then a finished transaction was lost.

    Call this before opening a write connection, because closing that connection deletes the WAL.

    Raises:
        StorageDamagedError: Committed transactions were dropped.
        StorageError: The file cannot be read.
    """
    if not path.with_name(path.name + "-wal").exists():
        return
    try:
        with closing(connect(path, cache_kib=_CACHE_KIB, mode="ro")) as connection:
            connection.execute("SELECT count(*) FROM sqlite_master").fetchone()
            _check_frames(path)
    except sqlite3.Error as error:
        raise translate_error(error, f"Cannot open {path}") from error


def _check_frames(path: Path) -> None:
    try:
        with (
            path.with_name(path.name + "-wal").open("rb") as wal,
            path.with_name(path.name + "-shm").open("rb") as index,
        ):
            last = int.from_bytes(index.read(_INDEX_LAST.stop)[_INDEX_LAST], sys.byteorder)
            is_committed = False
            for is_end in _frames_behind(wal, last):
                if is_committed:
                    raise StorageDamagedError(
                        (
                            f"{path.name}-wal is damaged after frame {last}, so acknowledged "
                            "changes cannot be read. Restore the log and this file from a "
                            "backup."
                        ),
                        is_outcome_known=True,
                    )
                is_committed = is_end
    except FileNotFoundError:
        return


def _frames_behind(wal: BinaryIO, last: int) -> Iterator[bool]:
    """Scan SQLite's write-ahead log after frame number ``last``, yielding one bool per frame.

    True means that the frame commits a transaction. Stale frames from before SQLite last reset the
    file are skipped.
    """
    header = wal.read(_WAL_HEADER_BYTES)
    if len(header) < _WAL_HEADER_BYTES:
        return
    size = _FRAME_HEADER_BYTES + int.from_bytes(header[8:12])
    wal.seek(_WAL_HEADER_BYTES + last * size)
    while len(frame := wal.read(size)) == size:
        if frame[_FRAME_SALT] == header[_SALT]:
            yield any(frame[_FRAME_COMMIT])
