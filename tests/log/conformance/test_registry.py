"""The list of requirements itself."""

from __future__ import annotations

from tests.log.conformance.suite import EngineControl, all_requirements


def test_each_log_conformance_check_has_a_unique_name_of_at_least_three_words() -> None:
    requirements = all_requirements()
    assert len({each.name for each in requirements}) == len(requirements) > 100
    for each in requirements:
        assert each.sentence == each.name.replace("_", " ")
        assert len(each.sentence.split()) >= 3, each.name


def test_every_test_hook_of_a_log_storage_engine_is_used_by_a_conformance_check() -> None:
    pulled = {control for each in all_requirements() for control in each.controls}
    assert pulled == set(EngineControl)
