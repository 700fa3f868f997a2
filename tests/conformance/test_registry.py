"""The list of requirements itself."""

from __future__ import annotations

from tests.conformance.suite import EngineControl, all_requirements


def test_a_conformance_requirements_name_reads_as_a_sentence() -> None:
    requirements = all_requirements()
    assert len({each.name for each in requirements}) == len(requirements) > 100
    for each in requirements:
        assert each.sentence == each.name.replace("_", " ")
        assert len(each.sentence.split()) >= 3, each.name


def test_every_engine_test_control_is_used_by_a_conformance_requirement() -> None:
    pulled = {control for each in all_requirements() for control in each.controls}
    assert pulled == set(EngineControl)
