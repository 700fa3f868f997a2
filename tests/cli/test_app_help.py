"""The ``--help`` text of every command."""

from __future__ import annotations

import shlex

import pytest

from landed.cli import app as cli
from tests.cli.commands import commands

ALL = dict(commands(cli.app))


@pytest.mark.parametrize(
    "group", [(), *sorted({path[:-1] for path in ALL if len(path) > 1})], ids=str
)
def test_every_command_has_a_complete_one_line_summary(capsys, group):
    """Each summary must fit a terminal of 80 columns."""
    cli.run([*group, "--help"])
    shown = capsys.readouterr().out.partition("--help")[2].splitlines()[1:]
    listed = [line.split()[0] for line in shown if line.startswith("  ")]
    assert sorted(listed) == sorted(
        {path[len(group)] for path in ALL if path[: len(group)] == group}
    )
    assert [] == [line for line in shown if line.endswith("...")]


@pytest.mark.parametrize("path", ALL, ids=" ".join)
def test_every_command_shows_a_valid_example(path: tuple[str, ...]):
    command = ALL[path]
    _, _, example = (command.help or "").partition("Example: ")
    words = shlex.split(example.partition("\n\n")[0])
    assert words[: len(path) + 1] == ["landed", *path]
    # Parse the example without running it.
    context = command.make_context("landed", words[len(path) + 1 :], resilient_parsing=True)
    assert not context.args
    given = {word for word in words if word.startswith("--")}
    known = {option for param in command.params for option in (*param.opts, *param.secondary_opts)}
    assert given <= known
    needed = {param.opts[0] for param in command.params if param.required and param.opts}
    assert {name for name in needed if name.startswith("--")} <= given, (
        "it leaves out what it needs"
    )


@pytest.mark.parametrize("path", ALL, ids=" ".join)
def test_every_option_has_help(path: tuple[str, ...]):
    for param in ALL[path].params:
        assert getattr(param, "help", None), f"{param.name} says nothing"
