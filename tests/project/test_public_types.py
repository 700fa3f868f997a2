"""Every type that users write has a public name, and ``help()`` describes its contents."""

from __future__ import annotations

import ast
import dataclasses
import inspect
from importlib import import_module

import pytest

import landed
import landed.log
from tests.project.public_surface import PUBLIC_MODULES


@pytest.mark.parametrize("name", PUBLIC_MODULES)
def test_every_public_name_exists_and_is_visible_to_type_checkers(name: str) -> None:
    module = import_module(name)
    known = {getattr(node, "name", None) for node in ast.walk(ast.parse(inspect.getsource(module)))}
    assert set(module.__all__) <= known
    assert [] == [name for name in module.__all__ if not hasattr(module, name)]


@pytest.mark.parametrize("kind", [landed.ReceivedEvent, landed.Result, landed.Enqueued])
def test_the_docstrings_of_received_event_result_and_enqueued_describe_every_field(
    kind: type,
) -> None:
    reported = (inspect.getdoc(kind) or "").partition("Attributes:")[2]
    assert [] == [f.name for f in dataclasses.fields(kind) if f"\n    {f.name}: " not in reported]
