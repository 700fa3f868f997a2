"""Finds the regular expressions in source code, and derives inputs that make each one backtrack."""

from __future__ import annotations

import ast
import gc
import re
import signal
import time
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from itertools import product
from re import _parser as parser  # the standard library has no public parser
from typing import Any

from tests.support.growth import FACTOR, GROWTH_MAX, ROUNDS

ANCHORED = {"match", "fullmatch"}
FUNCTIONS = ANCHORED | {"compile", "search", "findall", "finditer", "split", "sub", "subn"}
SIZE = 3_000
SUSPICIOUS_S = 0.000_5
"""Linear work on ``SIZE`` characters rarely takes this long, and quadratic work takes longer."""
LIMIT_S = 0.5
"""The CPU time after which one call is stopped, because it may be exponential."""
_CATEGORIES = {"DIGIT": r"\d", "SPACE": r"\s", "WORD": r"\w"}

Sample = tuple[str, ...]
"""A text that follows one path through a pattern, with one item for each word or character."""


def calls_in(tree: ast.AST) -> Iterator[tuple[ast.Call, str | None]]:
    """Yield each call such as ``re.sub(...)``, and the name to which its result is assigned."""
    names = {
        node.value: ast.unparse(node.target if isinstance(node, ast.AnnAssign) else node.targets[0])
        for node in ast.walk(tree)
        if isinstance(node, ast.Assign | ast.AnnAssign)
    }
    for node in ast.walk(tree):
        match node:
            case ast.Call(ast.Attribute(ast.Name("re"), function)) if function in FUNCTIONS:
                yield node, names.get(node)
            case ast.ImportFrom("re") | ast.alias("re", str()) | ast.alias("regex"):
                raise AssertionError("Write `import re`, so that each pattern is found.")


def _accepts(op: str, argument: Any, char: str) -> bool:
    match op:
        case "IN":
            is_negated = argument[0][0].name == "NEGATE"
            return is_negated != any(_accepts(o.name, a, char) for o, a in argument[is_negated:])
        case "LITERAL" | "NOT_LITERAL":
            return (ord(char) == argument) == (op == "LITERAL")
        case "RANGE":
            return argument[0] <= ord(char) <= argument[1]
        case "CATEGORY":
            found = re.match(_CATEGORIES[argument.name.rpartition("_")[2]], char)
            return bool(found) != ("NOT" in argument.name)
    return True


def _choices(op: str, argument: Any, alphabet: str) -> list[Sample]:
    match op:
        case "LITERAL":
            return [(chr(argument),)]
        case "IN" | "NOT_LITERAL" | "ANY":
            every = [char for char in alphabet if _accepts(op, argument, char)]
            others = (char for char in map(chr, range(256)) if _accepts(op, argument, char))
            return [(char,) for char in every or [next(others)]]
        case "BRANCH":
            return [one for branch in argument[1] for one in _samples(branch, alphabet)]
        case "SUBPATTERN" | "ATOMIC_GROUP":
            return _samples(argument[-1] if op == "SUBPATTERN" else argument, alphabet)
        case "MAX_REPEAT" | "MIN_REPEAT" | "POSSESSIVE_REPEAT":
            least, _, body = argument
            found = _samples(body, alphabet)
            return [("".join(found[0]) * least,)] if least > 1 else found + [()] * (least == 0)
        case "ASSERT":
            found = _samples(argument[1], alphabet)
            return [*found, ()] if argument[0] < 0 else [(), *found]
        case "ASSERT_NOT":
            return [(), *_samples(argument[1], alphabet)]
        case "AT" | "GROUPREF":
            return [()]
    raise NotImplementedError(op)


def _samples(items: Any, alphabet: str) -> list[Sample]:
    """Return the first path through a sequence, and each path that differs from it in one choice."""
    steps: list[list[Sample]] = []
    word = ""
    for op, argument in items:
        if op.name == "LITERAL" and chr(argument).isalpha():
            if word:
                steps.pop()
            word += chr(argument)
            steps.append([(word,)])
        else:
            word = ""
            steps.append(_choices(op.name, argument, alphabet))
    first = [step[0] for step in steps]
    paths = [[*first[:n], one, *first[n + 1 :]] for n, step in enumerate(steps) for one in step[1:]]
    return [sum(path, ()) for path in (first, *paths)]


def _attacks(pattern: re.Pattern[Any]) -> list[tuple[str, str]]:
    """Return pairs of a text that leads into the pattern, and a text to repeat after it."""
    text = pattern.pattern
    text = text if isinstance(text, str) else text.decode("latin-1")
    tree = parser.parse(text, pattern.flags)
    named = {chr(int(code)) for code in re.findall(r"\(LITERAL, (\d+)\)", repr(tree))}
    alphabet = "a0 \n" + "".join(sorted(char for char in named if not char.isalnum()))
    found = set()
    for sample in _samples(tree, alphabet):
        for start in range(len(sample)):
            for end in range(start + 1, min(start + 4, len(sample)) + 1 if start else len(sample)):
                found.add(("".join(sample[:start]), "".join(sample[start:end])))
        found.add(("", "".join(sample)))
    return sorted(pair for pair in found if pair[1])


def find_slow_input(pattern: re.Pattern[Any], method: str = "finditer") -> str | None:
    """Describe an input on which ``method`` of the pattern takes more than linear time, if any."""

    def cost_s(size: int) -> float:
        text: Any = before + unit * (size // len(unit)) + after
        text = text if isinstance(pattern.pattern, str) else text.encode("latin-1")
        signal.setitimer(signal.ITIMER_VIRTUAL, LIMIT_S)
        started_s = time.thread_time()  # the timer makes process_time() coarse
        found = getattr(pattern, method)(text)
        if method == "finditer":
            deque(found, 0)
        return time.thread_time() - started_s

    def is_linear() -> bool:
        """A cheap round decides most inputs. Noise adds cost, so a failure is repeated."""
        if (cost := cost_s(SIZE)) < SUSPICIOUS_S or cost <= 2 * FACTOR * cost_s(SIZE // FACTOR):
            return True
        small, large = SIZE // 4, SIZE // 4 * FACTOR
        return any(cost_s(large) <= GROWTH_MAX * cost_s(small) for _ in range(2 * ROUNDS))

    def give_up(*_: object) -> None:
        raise TimeoutError

    previous = signal.signal(signal.SIGVTALRM, give_up)
    gc.disable()  # a collection could exceed the limit
    try:
        for (before, unit), after in product(_attacks(pattern), ("", "\0")):
            with suppress(TimeoutError):
                if is_linear():
                    continue
            return f"{before!r} + {unit!r} * n + {after!r}"
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, previous)
        gc.enable()
    return None
