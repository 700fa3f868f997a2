"""The invariants that are checked at the end of a run. Each function yields its violations.

They are listed with causes before their consequences, so the first violation is the most useful.
"""

from collections.abc import Callable, Iterator

from tests.simulation.fleet.checks.log_contents import (
    a_guarantor_covers_the_withdrawal,
    a_request_commits_at_most_once,
    a_transfer_is_atomic,
    a_write_is_sent_at_most_once,
    acknowledged_random_writes_are_stored,
    an_unguarded_write_commits_once,
    the_feed_agrees_with_the_log,
    the_file_holds_acknowledged_writes,
    versions_have_no_gap,
)
from tests.simulation.fleet.checks.responses import (
    a_call_reported_not_applied_did_not_commit,
    a_read_sees_acknowledged_writes,
    a_request_reported_not_applied_has_no_event,
    a_retry_gets_the_original_response,
    balances_fold_from_the_log,
    every_request_completes_without_faults,
    every_success_is_in_the_log,
    expected_version_is_checked_before_sequence,
    key_reused_is_reported_only_for_reused_keys,
)
from tests.simulation.fleet.history import History

Invariant = Callable[[History], Iterator[str]]

INVARIANTS: tuple[Invariant, ...] = (
    versions_have_no_gap,
    a_request_commits_at_most_once,
    a_transfer_is_atomic,
    a_guarantor_covers_the_withdrawal,
    every_success_is_in_the_log,
    a_retry_gets_the_original_response,
    a_request_reported_not_applied_has_no_event,
    a_call_reported_not_applied_did_not_commit,
    key_reused_is_reported_only_for_reused_keys,
    balances_fold_from_the_log,
    a_read_sees_acknowledged_writes,
    the_feed_agrees_with_the_log,
    the_file_holds_acknowledged_writes,
    a_write_is_sent_at_most_once,
    expected_version_is_checked_before_sequence,
    an_unguarded_write_commits_once,
    acknowledged_random_writes_are_stored,
    every_request_completes_without_faults,
)


__all__ = ["INVARIANTS", "Invariant"]
