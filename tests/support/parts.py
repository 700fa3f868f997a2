"""A pytest plugin that runs only a part of each test's cases, as with ``--part 2/3``.

The parts together have every case. A test with fewer cases than parts runs one in each, unless it is expensive.
"""

import re
from collections import defaultdict
from zlib import crc32

import pytest

EXPENSIVE = (
    "tests/django/test_idempotent_views.py",
    "tests/django/test_project.py",
    "tests/django/test_tasks.py",
    "tests/project/test_example_types.py",
    "tests/system/applications/test_cells.py",
    "tests/system/applications/test_subscriptions_tutorial.py",
    "tests/system/browser/",
)
"""The cases below each of these paths are divided among the parts, as if they were of one test."""
_LEFT_OUT = pytest.StashKey[int]()


def parse_part(text):
    match = re.fullmatch(r"(\d+)/(\d+)", text)
    if not match or not 1 <= int(match[1]) <= int(match[2]):
        raise pytest.UsageError(f"--part is {text!r}. Write it as in 2/3, for the second of three.")
    return int(match[1]), int(match[2])


def pytest_addoption(parser):
    parser.addoption("--part", type=parse_part, default=(1, 1), metavar="NUMBER/COUNT")


@pytest.hookimpl(trylast=True)  # after -m has selected tests
def pytest_collection_modifyitems(config, items):
    number, count = config.getoption("part")
    cases_by_test = defaultdict(list)
    # In their own order, every third case could have the same value of a parameter.
    for item in sorted(items, key=lambda item: crc32(item.nodeid.encode())):
        paths = filter(item.nodeid.startswith, EXPENSIVE)
        cases_by_test[next(paths, item.nodeid.partition("[")[0])].append(item)
    chosen = {
        case
        for cases in cases_by_test.values()
        for case in cases[(number - 1) % len(cases) :: count]
    }
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    config.stash[_LEFT_OUT] = len(items) - len(chosen)
    if hasattr(config, "workeroutput"):  # of pytest-xdist, whose main process collects nothing
        config.workeroutput["left_out"] = config.stash[_LEFT_OUT]
    items[:] = [item for item in items if item in chosen]


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node):
    if "left_out" in getattr(node, "workeroutput", ()):  # a worker that has crashed has none
        node.config.stash[_LEFT_OUT] = node.workeroutput["left_out"]


def pytest_terminal_summary(terminalreporter, config):
    number, count = config.getoption("part")
    left_out = config.stash.get(_LEFT_OUT, 0)
    terminalreporter.line(f"Part {number}/{count}: {left_out} cases of other parts did not run.")
