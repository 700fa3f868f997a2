"""Generate the parts of reference pages that are marked ``<!-- generated: NAME ARGUMENT -->``.

Each generator returns Markdown. This module does not import Sphinx, so that tests can call it.
"""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import EnumType
from functools import cache
from importlib import import_module
from pathlib import Path
from types import UnionType
from typing import Any, Union, get_args, get_origin, get_type_hints

from tools.docs.diagrams import effect_transitions_table
from tools.docs.related import related_types

from landed import Landed
from landed.cli.app import app as cli
from landed.log.protocol import codes
from landed.log.protocol.messages import ErrorResponse, Operation
from landed.ops.triage import incident_text

MARKER = re.compile(r"<!-- generated: (\S+) ?(\S*) -->")
DOCS = Path(__file__).parents[2] / "docs"
METAVARS = {str: "TEXT", int: "N", float: "NUMBER", Path: "PATH"}
HINT = re.compile(r"^> .*`make docs`.*\n", re.MULTILINE)  # for readers of the Markdown file


def expand(page: str) -> str:
    def generate(marker: re.Match[str]) -> str:
        return GENERATORS[marker[1]](*marker[2].split())

    return MARKER.sub(generate, HINT.sub("", page)) if MARKER.search(page) else page


def table(header: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    return "\n".join(
        "| " + " | ".join(" ".join(str(cell).split()).replace("|", "\\|") for cell in row) + " |"
        for row in (header, ["---"] * len(header), *rows)
    )


def prose(text: str) -> str:
    """Convert plain text to Markdown. Options and variables are formatted as code."""
    parts = re.split(r"(`+[^`]+`+|(?<![\w-])--[a-z][\w-]*|\$?\bLANDED_\w+)", text)
    parts[::2] = [re.sub(r"([*<\[\\])", r"\\\1", part) for part in parts[::2]]
    parts[1::2] = [f"`{part.strip('`')}`" for part in parts[1::2]]
    return "".join(parts)


def list_names(title: str, names: Iterable[str]) -> str:
    listed = ", ".join(f"`{name}`" for name in names)
    return listed and f"<br>{title}: {listed}"


def summary(value: object) -> str:
    return prose((inspect.getdoc(value) or "").partition("\n\n")[0])


# --- Python API


@cache
def public_modules() -> list[str]:
    """Return the modules that a page documents, with the shortest name first."""
    markers = (MARKER.findall(page.read_text("utf-8")) for page in DOCS.rglob("*.md"))
    names = [name for found in markers for generator, name in found if generator == "api"]
    return sorted(names, key=lambda name: (len(name), name))


def exports(module: str) -> dict[str, Any]:
    loaded = import_module(module)
    return {name: getattr(loaded, name) for name in loaded.__all__}


def is_defined_here(value: Any) -> bool:
    is_named = inspect.isclass(value) or inspect.isfunction(value)
    return is_named and value.__module__.partition(".")[0] == "landed"


def documented_names() -> dict[Any, str]:
    """Map each exported or related class and function to the name under which it is documented."""
    names: dict[Any, str] = {}
    for module in public_modules():
        names |= {value: f"{module}.{name}" for name, value in exports(module).items()}
        names |= {value: name for name, value in related_types(module).items()}
    return names


def api(module: str) -> str:
    names = documented_names()
    sections: dict[str, list[str]] = {"Classes": [], "Functions": [], "Exceptions": []}
    # Landed comes first, because every application starts with it.
    for name, value in sorted(exports(module).items(), key=lambda item: item[1] is not Landed):
        if inspect.isfunction(value):
            sections["Functions"].append(f".. autofunction:: {name}")
        else:
            title = "Exceptions" if issubclass(value, BaseException) else "Classes"
            sections[title].append(class_directive(name, value, names))
    parts = [f"```{{eval-rst}}\n.. automodule:: {module}\n```"]
    for title, directives in sections.items():
        if directives:
            parts += [f"### {title}", "```{eval-rst}\n" + "\n\n".join(directives) + "\n```"]
    if related := [class_directive(*item, names) for item in related_types(module).items()]:
        parts += [
            "### Related types",
            "Landed returns these, or you implement them without inheriting. Do not import them, because their modules may change.",
            "```{eval-rst}\n" + "\n\n".join(related) + "\n```",
        ]
    return "\n\n".join(parts)


def class_directive(name: str, value: type, names: dict[Any, str]) -> str:
    is_error = issubclass(value, BaseException)
    foreign = [base for base in value.__mro__[1:] if base in names or not is_defined_here(base)]
    return (
        f".. auto{'exception' if is_error else 'class'}:: {name}\n"
        "   :members:\n   :undoc-members:\n"
        f"   :inherited-members: {', '.join(base.__name__ for base in foreign)}"
        + ("\n   :show-inheritance:" if is_error or set(foreign) & set(names) else "")
        # The docstring's own section lists these, with their descriptions.
        + f"\n   :exclude-members: {', '.join(described_names(value, 'Attributes')) or 'none'}"
    )


def described_names(value: object, section: str) -> dict[str, str]:
    """Return the descriptions in a section of a docstring, such as ``Args``, by name."""
    pattern = rf"^{section}:\n(.*?)(?:^\S|\Z)"
    match = re.search(pattern, inspect.getdoc(value) or "", re.MULTILINE | re.DOTALL)
    entries = re.findall(
        r"^    (\w+): (.*(?:\n        .*)*)", match[1] if match else "", re.MULTILINE
    )
    return dict(entries)


def exceptions() -> str:
    return table(
        ("Exception", "Meaning"),
        (
            (f"{{py:exc}}`{name}`", summary(value))
            for value, name in documented_names().items()
            if inspect.isclass(value) and issubclass(value, BaseException)
        ),
    )


# --- Command line and settings


def walk_commands(command: Any = cli, path: str = "landed") -> Iterator[tuple[str, Any]]:
    for name in command.list_commands(None) if hasattr(command, "list_commands") else ():
        child = command.get_command(None, name)
        if not child.hidden:
            yield f"{path} {name}", child
            yield from walk_commands(child, f"{path} {name}")


def link_command(path: str, folder: str = "") -> str:
    return f"[`{path}`]({folder}cli.md#{path.replace(' ', '-')})"


def commands() -> str:
    found = list(walk_commands())
    overview = [
        (link_command(p), prose(c.help.partition("\n\n")[0])) for p, c in found if p.count(" ") == 1
    ]
    parts = [table(("Command", "Purpose"), overview)]
    for path, command in found:
        parts.append(f"{'#' * (path.count(' ') + 1)} {path}")
        params = [param for param in command.params if not getattr(param, "hidden", False)]
        if not hasattr(command, "list_commands"):
            usage = [argument_name(p) for p in params if p.param_type_name == "argument"]
            parts.append(f"```\n{' '.join([path, *usage])} [OPTIONS]\n```")
        for paragraph in inspect.cleandoc(command.help).replace("\b\n", "").split("\n\n"):
            line = " ".join(paragraph.split())
            if example := re.fullmatch(r"(.*?:) (landed [^.].*[^.])", line):
                parts += [prose(example[1]), f"```bash\n{example[2]}\n```"]
            else:
                parts.append(prose(line))
        if params:
            rows = [describe_parameter(p, value_type(command, p)) for p in params]
            parts.append(table(("Option", "Description"), rows))
    return "\n\n".join(parts)


def value_type(command: Any, param: Any) -> Any:
    """Return the type of one value of a parameter, such as ``int`` for ``list[int] | None``.

    It comes from the command's function, because typer's own description changes between releases.
    """
    annotation = get_type_hints(inspect.unwrap(command.callback))[param.name]
    while get_origin(annotation) in (Union, UnionType, list):
        annotation = get_args(annotation)[0]
    return annotation


def list_choices(kind: Any) -> Sequence[str]:
    return [member.value for member in kind] if isinstance(kind, EnumType) else get_args(kind)


def argument_name(param: Any) -> str:
    name = param.metavar or param.name.upper()
    return name if param.required or name.startswith("[") else f"[{name}]"


def option_name(param: Any, kind: Any) -> str:
    names = ", ".join([*param.opts, *param.secondary_opts])
    if param.is_flag:
        return names
    return f"{names} {param.metavar or ('CHOICE' if list_choices(kind) else METAVARS[kind])}"


def describe_parameter(param: Any, kind: Any) -> tuple[str, str]:
    """Return a parameter's name and its description."""
    name = argument_name(param) if param.param_type_name == "argument" else option_name(param, kind)
    notes = [prose(param.help or "")]
    if choices := list_choices(kind):
        notes.append("One of " + ", ".join(f"`{choice}`" for choice in choices) + ".")
    default = getattr(param.default, "value", param.default)
    if param.required:
        notes.append("Required.")
    elif isinstance(default, str | int | float) and default is not False and default != "":
        notes.append(f"Default: `{default}`.")
    if param.envvar:
        notes.append(f"Environment: `{param.envvar}`.")
    return f"`{name}`", " ".join(notes)


def command_variables() -> str:
    uses: dict[str, dict[str, list[str]]] = {}
    for path, command in walk_commands():
        for param in command.params:
            if param.envvar and param.envvar != "LANDED_APP":
                option = f"{link_command(path)} `{param.opts[0]}`"
                uses.setdefault(param.envvar, {}).setdefault(param.help, []).append(option)
    return table(
        ("Variable", "Default for", "Description"),
        (
            (f"`{variable}`", "<br>".join(options), prose(text))
            for variable in sorted(uses)
            for text, options in uses[variable].items()
        ),
    )


def constructor() -> str:
    described = described_names(Landed, "Args")
    return table(
        ("Argument", "Description"),
        ((f"`{name}`", prose(described[name])) for name in inspect.signature(Landed).parameters),
    )


# --- Errors and metrics


class Placeholders(dict[str, str]):
    def __missing__(self, name: str) -> str:
        return f"*{name}*"


def incidents() -> str:
    words = Placeholders()
    rows = []
    for kind, text in sorted(incident_text.KINDS.items()):
        actions = (incident_text.RESOLUTIONS[option.action] for option in text.actions)
        description = prose(text.description).removeprefix("{detail}").lstrip(". ")
        rows.append((
            f"`{kind}`",
            f"… {prose(text.summary)}. {description}".format_map(words) + list_names("Resolutions", actions),
        ))  # fmt: skip
    return table(("Kind", "Message"), rows)


def quarantine_reasons() -> str:
    rows = [(f"`{reason}`", prose(text)) for reason, text in incident_text.QUARANTINE_TEXT.items()]
    return table(("Reason", "Meaning"), rows)


def log_codes() -> str:
    def label(cls: codes.CodeClass) -> str:
        return cls.name.lower().replace("_", " ")

    rows = []
    for row in codes.TABLE.values():
        operation = Operation.READ if row.cls is codes.CodeClass.READ_SIDE else Operation.WRITE
        error = type(codes.error_of(operation, ErrorResponse(row.code))).__name__
        meaning = f"`{row.symbol}`<br>{prose(row.meaning)}" + list_names("Fields", row.fields)
        rows.append((str(row.code), label(row.cls), meaning, f"`{error}`"))
    classes = table(("Class", "Meaning"), ((label(cls), cls.value) for cls in codes.CodeClass))
    return f"{classes}\n\n{table(('Code', 'Class', 'Meaning', 'Exception'), rows)}"


def metrics(module: str) -> str:
    return table(
        ("Metric", "Description"),
        (
            (f"`{one.name}`<br>{one.type}", prose(one.help) + list_names("Labels", one.labels))
            for one in import_module(module).CATALOG
        ),
    )


GENERATORS: dict[str, Callable[..., str]] = {
    function.__name__: function
    for function in (
        *(api, exceptions, commands, command_variables, constructor, incidents),
        *(quarantine_reasons, log_codes, metrics, effect_transitions_table),
    )
}
