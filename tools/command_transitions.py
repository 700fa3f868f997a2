"""Generate docs/development/command-transitions.md from the transition table of ``SafeLoop``.

python -m tools.command_transitions          print the page
python -m tools.command_transitions --write  update the file
"""

from __future__ import annotations

import sys
from pathlib import Path

from landed.log.commands.transitions import TRANSITIONS, End, LoopStep, LoopTransition

PAGE = Path(__file__).parent.parent / "docs" / "development" / "command-transitions.md"

HEAD = """\
# Transitions of the safe write loop

Generated from the `TRANSITIONS` table by `python -m tools.command_transitions --write`. Do not edit. `SafeLoop` follows
this table and makes no decisions of its own.

**After a conflict, derive a new sequence. After an unknown outcome, reuse the sequence and refresh the version.**

Each attempt takes its expected version from its own catch-up. The column *sequence* shows how the next
attempt chooses its client sequence: `derive` is the service's highest sequence after the next catch-up
plus one, `hold` reuses the sequence, and `-` leaves the choice unchanged.

*Back off* waits and continues at the given step, or ends the call if no attempts or no time remain.
*Give up* returns `Unresolved` if an attempt may still commit or the last write was in flight,
`Unavailable` if the log was unreachable, and `Conflicted` otherwise.

| step | result | sequence | next | if no retries remain |
| --- | --- | --- | --- | --- |
"""


def page() -> str:
    """The whole document."""
    return HEAD + "".join(_row(at, saw, rule) for (at, saw), rule in TRANSITIONS.items())


def _row(at: LoopStep, saw: str, rule: LoopTransition) -> str:
    if rule.then is LoopStep.BACK_OFF:
        assert rule.back_to is not None
        assert rule.otherwise is not None
        then = f"back off, then **{rule.back_to}**"
        return f"| **{at}** | {saw} | {rule.sequence} | {then} | {_end(rule.otherwise)} |\n"
    then = _end(rule.then) if isinstance(rule.then, End) else f"**{rule.then}**"
    return f"| **{at}** | {saw} | {rule.sequence} | {then} | |\n"


def _end(end: End) -> str:
    return end.value if end is End.GIVE_UP else f"end: `{end.value}`"


if __name__ == "__main__":
    if "--write" in sys.argv[1:]:
        PAGE.write_text(page(), encoding="utf-8")
    else:
        sys.stdout.write(page())
