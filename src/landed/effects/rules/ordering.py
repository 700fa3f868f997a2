"""Versions within an order key: which decision is the newer one.

What is compared here saves calls. The order itself is kept by the recipient's fence or seal:
no local lock or queue can keep it there.
"""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple


class OrderPolicy(StrEnum):
    STRICT = "strict"
    """A newer effect waits until the older one is terminal."""
    LATEST_WINS = "latest_wins"
    """A newer one need not wait; older ones never begun are superseded. Needs a fence."""


class FreeVersion(NamedTuple):
    """The version may be recorded."""

    is_behind_head: bool
    """An old decision. Recorded all the same, and still goes through the recipient's control."""


class SameVersion(NamedTuple):
    """Another effect has this version already: nothing may be written."""


def judge_version(
    version: int, *, head_version: int | None, is_version_taken: bool
) -> FreeVersion | SameVersion:
    """Say what a version means within its order key."""
    if is_version_taken:
        return SameVersion()
    return FreeVersion(is_behind_head=head_version is not None and version <= head_version)


class FenceVerdict(StrEnum):
    TAKE = "take"
    """Higher than anything taken, or the same version under the same key."""
    REFUSE = "refuse"


def compare_fence(
    version: int, key: str, *, taken_version: int | None, taken_key: str | None
) -> FenceVerdict:
    """Compare at the recipient: refuse older, refuse equal from another key."""
    if taken_version is None or version > taken_version:
        return FenceVerdict.TAKE
    if version == taken_version and key == taken_key:
        return FenceVerdict.TAKE
    return FenceVerdict.REFUSE
