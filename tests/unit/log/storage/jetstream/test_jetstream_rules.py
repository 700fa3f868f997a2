"""What is decided on JetStream without asking anybody: tables and pure functions."""

from __future__ import annotations

from itertools import product

import pytest

from landed._internal.errors import ConfigurationError
from landed.log.model import Appended, Busy, FeedPage, Unknown, VersionConflict
from landed.log.storage.jetstream import rules
from landed.log.storage.jetstream.address import parse_address
from landed.log.storage.jetstream.rules import Outcome, PublishResult, SequenceOwner

MIB = 1 << 20


def test_a_retried_jetstream_publish_counts_as_failed_only_if_another_node_took_its_stream_sequence() -> (
    None
):
    """Guards against rejecting a write that an earlier attempt has stored or will store."""
    for result, found in product(PublishResult, SequenceOwner):
        outcome = rules.classify_publish(result, found, was_unknown=True)
        is_proof = result is PublishResult.OTHER_SEQUENCE and found is SequenceOwner.OTHER_NODE
        assert (outcome in (Outcome.DEPOSED, Outcome.NOT_STORED)) == is_proof, (result, found)
    rejected = rules.classify_publish(PublishResult.REJECTED, SequenceOwner.NONE, was_unknown=False)
    assert rejected is Outcome.NOT_STORED


def test_a_retried_jetstream_publish_counts_as_committed_if_its_own_message_holds_the_stream_sequence() -> (
    None
):
    """Guards against a write that is sent again because the response to its first attempt was lost."""
    found = rules.classify_publish(
        PublishResult.OTHER_SEQUENCE, SequenceOwner.OURS, was_unknown=True
    )
    assert found is Outcome.LANDED


def test_a_node_may_claim_leadership_only_after_the_stream_was_silent_for_a_full_lease() -> None:
    """Guards against a second writer while the first one still serves reads."""
    assert not rules.may_claim(newest_since_s=10.0, now_s=12.9, lease_s=3.0)
    assert rules.may_claim(newest_since_s=10.0, now_s=13.0, lease_s=3.0)


def test_a_leader_near_lease_expiry_may_report_commit_results_but_not_conflicts_or_feed_pages() -> (
    None
):
    """Guards against a deposed writer that returns an old version, or rejects a write because of one."""
    late = {"committed_s": 10.0, "now_s": 12.75, "lease_s": 3.0}
    for proven in (Appended((1,)), Unknown("")):
        assert rules.may_respond(proven, **late)
    for resting_on_state in (VersionConflict(None, 1, 2), FeedPage((), 0, True), Busy()):
        assert not rules.may_respond(resting_on_state, **late)
        assert rules.may_respond(resting_on_state, **{**late, "now_s": 12.65})


@pytest.mark.parametrize(
    ("name", "value"),
    [("num_replicas", 2), ("max_age", 86_400), ("discard", "old"), ("max_msgs", 1_000)],
)
def test_a_jetstream_configuration_that_may_drop_messages_is_rejected(
    name: str, value: object
) -> None:
    """Guards against a log that forgets by itself what it acknowledged."""
    config = {**rules.STREAM, "subjects": ["landed.orders"]}
    assert rules.find_config_problems(config, ["landed.orders"]) == []
    (fault,) = rules.find_config_problems({**config, name: value}, ["landed.orders"])
    assert fault == f"{name}={value!r} must be {rules.STREAM[name]!r}"


def test_a_jetstream_log_snapshot_is_due_after_enough_changed_bytes_or_enough_time_with_changes() -> (
    None
):
    """Guards against streams that grow without bound, and against copying a large file for a small change."""
    due = rules.is_snapshot_due
    assert due(64 * MIB, file_bytes=100 * MIB, since_s=1)
    assert not due(63 * MIB, file_bytes=100 * MIB, since_s=1)
    assert not due(64 * MIB, file_bytes=1_000 * MIB, since_s=1)
    assert due(7 * MIB, file_bytes=100 * MIB, since_s=600)
    assert not due(1, file_bytes=100 * MIB, since_s=600)
    assert due(1, file_bytes=100 * MIB, since_s=86_400)
    assert not due(0, file_bytes=0, since_s=1e9)


@pytest.mark.parametrize(
    ("address", "options", "reported"),
    [
        ("//a/orders", {}, "?file="),
        ("//a", {"file": "x"}, "nats://host"),
        ("//me:secret@a/orders", {"file": "x"}, "password_file"),
        ("//a/orders_snapshot", {"file": "x"}, "_snapshot"),
        ("//a/orders", {"file": "x", "fil": "y"}, "'fil'"),
        ("//a,b/orders", {"file": "x", "monitor": "a:1"}, "order of the URL"),
        ("//a/orders", {"file": "x", "lease_s": "0"}, "lease_s"),
    ],
)
def test_an_invalid_jetstream_url_raises_a_helpful_error_without_leaking_credentials(
    address: str, options: dict[str, str], reported: str
) -> None:
    """Guards against a mistake in the URL that shows at the first write."""
    with pytest.raises(ConfigurationError) as caught:
        parse_address(address, options)
    assert reported in str(caught.value)
    assert "secret" not in str(caught.value)


def test_parsing_a_jetstream_url_yields_the_server_addresses_stream_name_and_local_file_path() -> (
    None
):
    found = parse_address("//a,b:4333/orders", {"file": "orders.db"})
    assert found.hosts == ("a:4222", "b:4333")
    assert found.monitors == ("a:8222", "b:8222")
    assert (found.name, str(found.file), found.lease_s) == ("orders", "orders.db", 3.0)
