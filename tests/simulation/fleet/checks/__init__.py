"""What must hold at the end of every simulated run, one question a function."""

from collections.abc import Callable, Iterator

from tests.simulation.fleet.checks.answers import (
    a_call_told_not_applied_did_not_land,
    a_look_sees_what_was_answered_before,
    a_retry_gets_the_original_answer,
    balances_fold_from_the_log,
    every_request_ends_in_calm,
    every_success_is_in_the_log,
    key_reused_is_said_of_reused_keys,
    taken_is_said_behind_the_guard,
    what_is_not_applied_has_no_event,
)
from tests.simulation.fleet.checks.log_contents import (
    a_request_lands_at_most_once,
    a_transfer_lands_whole,
    a_write_is_sent_at_most_once,
    an_unguarded_writer_lands_once,
    the_feed_agrees_with_the_log,
    the_file_holds_what_was_told,
    versions_have_no_gap,
    what_random_writers_were_told_is_kept,
)
from tests.simulation.fleet.checks.spoken import (
    a_command_lands_whole,
    every_success_is_at_its_version,
    the_subject_is_sound,
)
from tests.simulation.fleet.history import History

Invariant = Callable[[History], Iterator[str]]

INVARIANTS: tuple[Invariant, ...] = (
    versions_have_no_gap,
    a_request_lands_at_most_once,
    a_transfer_lands_whole,
    every_success_is_in_the_log,
    a_retry_gets_the_original_answer,
    what_is_not_applied_has_no_event,
    a_call_told_not_applied_did_not_land,
    key_reused_is_said_of_reused_keys,
    balances_fold_from_the_log,
    a_look_sees_what_was_answered_before,
    the_feed_agrees_with_the_log,
    the_file_holds_what_was_told,
    a_write_is_sent_at_most_once,
    taken_is_said_behind_the_guard,
    an_unguarded_writer_lands_once,
    what_random_writers_were_told_is_kept,
    every_request_ends_in_calm,
)
"""In the order in which a reader wants to hear of them: the first cause first."""

OF_A_SUBJECT: tuple[Invariant, ...] = (
    versions_have_no_gap,
    a_request_lands_at_most_once,
    a_command_lands_whole,
    every_success_is_at_its_version,
    a_retry_gets_the_original_answer,
    what_is_not_applied_has_no_event,
    a_call_told_not_applied_did_not_land,
    key_reused_is_said_of_reused_keys,
    a_look_sees_what_was_answered_before,
    the_feed_agrees_with_the_log,
    the_file_holds_what_was_told,
    a_write_is_sent_at_most_once,
    taken_is_said_behind_the_guard,
    every_request_ends_in_calm,
    the_subject_is_sound,
)
"""The same for a user's own commands, whose events nothing here understands."""

__all__ = ["INVARIANTS", "OF_A_SUBJECT", "Invariant"]
