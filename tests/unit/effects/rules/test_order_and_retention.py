"""Order versions, fences and the derivation of idempotency keys."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from landed._internal.fences import FenceVerdict, compare_fence
from landed.effects.contracts import idempotency_key


@given(st.lists(st.tuples(st.integers(1, 6), st.sampled_from("ab")), max_size=12))
def test_the_version_that_a_fence_accepts_never_decreases(requests):
    taken: tuple[int, str] | None = None
    for version, key in requests:
        verdict = compare_fence(
            version,
            key,
            taken_version=None if taken is None else taken[0],
            taken_key=None if taken is None else taken[1],
        )
        if verdict is FenceVerdict.TAKE:
            assert taken is None or version > taken[0] or (version, key) == taken
            taken = (version, key)
        else:
            assert taken is not None
            assert version < taken[0] or (version == taken[0] and key != taken[1])


@given(st.tuples(*[st.text(max_size=5)] * 4))
def test_the_key_sent_to_an_api_depends_only_on_the_installation_api_effect_type_and_effect_key(
    parts,
):
    made = idempotency_key(*parts)
    assert made == idempotency_key(*parts)
    assert made.version == 8
    for at in range(4):
        assert made != idempotency_key(*parts[:at], parts[at] + "x", *parts[at + 1 :])


def test_idempotency_keys_differ_for_inputs_that_concatenate_to_the_same_string():
    assert idempotency_key("a", "bc", "d", "e") != idempotency_key("ab", "c", "d", "e")


def test_a_derived_idempotency_key_matches_its_pinned_value():
    assert str(idempotency_key("tests", "acme", "collect", "invoice/1")) == (
        "47d0116d-7efc-8fe6-8bab-9d49ea802413"
    )
