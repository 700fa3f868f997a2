"""Only the transition table determines the next state of an effect."""

from __future__ import annotations

import ast
from pathlib import Path

import landed
from landed.effects.models import EffectState

SOURCE = Path(landed.__file__).parent
PACKAGES = ("effects", "inbox", "ops", "outbox", "worker")
CREATES = ("effects/records.py", EffectState.PENDING)
"""An effect begins as pending."""


def _named(node: ast.AST) -> str | None:
    if isinstance(node, ast.Call) and node.args and getattr(node.func, "id", "") == "literal":
        node = node.args[0]
    if isinstance(node, ast.Attribute) and node.attr == "value":
        node = node.value
    if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name):
        return node.attr if node.value.id == "EffectState" else None
    return None


def _written(tree: ast.AST) -> list[str]:
    """States named where an effect is written: a move's target, or a value of the column."""
    found: list[str | None] = []
    for node in ast.walk(tree):
        # An EffectSituation holds an effect's state, to look up the next one in the table.
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") != "EffectSituation":
            found += [_named(k.value) for k in node.keywords if k.arg == "state"]
            if isinstance(node.func, ast.Name) and node.func.id in ("moved", "_move"):
                found += [_named(argument) for argument in node.args]
        if isinstance(node, ast.Dict):
            found += [
                _named(value)
                for key, value in zip(node.keys, node.values, strict=True)
                if isinstance(key, ast.Constant) and key.value == "state"
            ]
    return [name for name in found if name is not None]


def test_the_source_code_writes_a_literal_effect_state_only_where_an_effect_is_created():
    named = {
        (str(path.relative_to(SOURCE)), name)
        for package in PACKAGES
        for path in (SOURCE / package).rglob("*.py")
        for name in _written(ast.parse(path.read_text()))
    }
    assert named == {(CREATES[0], CREATES[1].name)}


def test_the_source_scan_for_literal_effect_state_writes_finds_all_four_in_a_code_sample():
    tree = ast.parse(
        "moved(c, e, EffectState.CONFIRMED, {}); q.values(state=EffectState.PARKED.value); "
        "{'state': EffectState.RETRY}; q.insert(e, state=literal(EffectState.SENDING.value, TEXT))"
    )
    assert sorted(_written(tree)) == ["CONFIRMED", "PARKED", "RETRY", "SENDING"]
