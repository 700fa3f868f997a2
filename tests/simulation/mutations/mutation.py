"""A mutation consists of a rule, a patch that breaks it, and the invariant that detects the patch."""

from __future__ import annotations
import __future__

import inspect
import textwrap
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from typing import Any
from unittest.mock import patch


class Swap:
    """A set of patches that are undone when the stack closes."""

    def __init__(self, stack: ExitStack) -> None:
        self._stack = stack

    @staticmethod
    def original(owner: Any, name: str) -> Any:
        """Return the current value of an attribute, so that its replacement can call it."""
        return getattr(owner, name)

    def __call__(self, owner: Any, name: str, new: Any) -> None:
        """Replace an attribute of a module or a class."""
        self._stack.enter_context(patch.object(owner, name, new))

    def edit(self, function: Any, old: str, new: str) -> None:
        """Replace a piece of a function's source code, for every module that has imported it."""
        source = textwrap.dedent(inspect.getsource(function))
        assert old in source, f"{function.__qualname__} no longer has {old!r}"
        flags = __future__.annotations.compiler_flag
        module = compile(source.replace(old, new), function.__code__.co_filename, "exec", flags)
        compiled = {one.co_name: one for one in module.co_consts if inspect.iscode(one)}
        self._stack.callback(setattr, function, "__code__", function.__code__)
        function.__code__ = compiled[function.__code__.co_name]


ApplyMutation = Callable[[Swap], None]
Simulation = Callable[[int], dict[str, str]]
"""Simulates the run of a seed, and returns a message for each violated invariant."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Mutation:
    """One rule, and how it is broken."""

    name: str
    """A unique name, derived from that of the ``apply`` function."""
    rule: str
    """The rule that is switched off, as a sentence."""
    patch: str
    """What the broken code does instead, in one line."""
    caught_by: str
    """The invariant that must fail."""
    simulation: Simulation
    """The kind of run that detects it."""
    apply: ApplyMutation

    @contextmanager
    def applied(self) -> Iterator[None]:
        """Apply the patch within the block. It does not reach other processes."""
        with ExitStack() as stack:
            self.apply(Swap(stack))
            yield


def mutation(
    *,
    rule: str,
    patch: str,
    caught_by: str,
    simulation: Simulation,
) -> Callable[[ApplyMutation], Mutation]:
    """Return a decorator that turns a patching function into a ``Mutation``."""

    def make(apply: ApplyMutation) -> Mutation:
        return Mutation(
            name=apply.__name__.replace("_", "-"),
            rule=rule,
            patch=patch,
            caught_by=caught_by,
            simulation=simulation,
            apply=apply,
        )

    return make
