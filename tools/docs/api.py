"""Describe the Python API in Markdown.

Signatures and docstrings are read from the source, because their form at runtime depends on the
versions of Python and of the dependencies.
"""

from __future__ import annotations

import ast
import dataclasses
import inspect
import re
import sys
from collections.abc import Iterator
from functools import cache, reduce
from importlib import import_module
from itertools import pairwise
from pathlib import Path
from typing import Any, Final, NamedTuple

from tools.docs.docstrings import format_description, format_docstring, link_pages, read_section
from tools.docs.markdown import anchor, summary, table
from tools.docs.related import related_types

from landed import Landed
from landed.base.exports import DEFINING_MODULES
from landed.inbox import Provider

PAGES: Final = {
    "reference/api.md": (
        *("landed", "landed.fastapi", "landed.flask", "landed.django", "landed.django.backend"),
        *("landed.celery", "landed.alembic", "landed.effects", "landed.inbox", "landed.outbox"),
    ),
    "reference/providers.md": ("landed.providers",),
    "reference/testing.md": ("landed.testing",),
    "log/api.md": ("landed.aggregates", "landed.log"),
}
"""The modules that each page describes. Links assume that it is in a folder of ``docs``."""

INTERNAL_ARGUMENTS: Final = r"(runtime|intake|recorder|inner|store|sql|\*args|\*_):"
"""A class that takes one of these first is created by Landed, so its constructor is not shown."""
HIDDEN: Final = ":meta private:"
"""Marks a member that only Landed's other packages use."""
LINE_MAX: Final = 88
VALUE_MAX: Final = 80

Function = ast.FunctionDef | ast.AsyncFunctionDef


# --- Names


def exports(module: str) -> dict[str, Any]:
    """Return a module's exports by their full names."""
    loaded = import_module(module)
    return {f"{module}.{name}": getattr(loaded, name) for name in loaded.__all__}


def is_defined_here(value: Any) -> bool:
    is_named = inspect.isclass(value) or inspect.isfunction(value)
    return is_named and value.__module__.partition(".")[0] == "landed"


def is_exception(value: Any) -> bool:
    return inspect.isclass(value) and issubclass(value, BaseException)


@cache
def documented_names() -> dict[Any, tuple[str, str]]:
    """Map each exported or related class and function to its full name and its page."""
    return {
        value: (name, page)
        for page, modules in PAGES.items()
        for module in modules
        for name, value in (exports(module) | related_types(module)).items()
        if not is_alias(name, value)
    }


def is_alias(name: str, value: Any) -> bool:
    return not name.endswith(f".{value.__name__}")


def title(name: str, value: Any) -> str:
    """Return a heading. Without the kind, ``landed.Job`` and ``Landed.job`` would have one anchor."""
    return f"{'class' if inspect.isclass(value) else 'function'} {name}"


def link_name(name: str) -> str:
    """Return a link to the full name of a module, a class, a function or a member."""
    for value, (owner, page) in documented_names().items():
        if owner in (name, name.rpartition(".")[0]):
            member = name.removeprefix(f"{owner}.")
            is_method = name != owner and list_members(value)[member].is_method
            heading = f"method {value.__name__}.{member}" if is_method else title(owner, value)
            return f"[`{name}`](../{page}#{anchor(heading)})"
    for page, modules in PAGES.items():
        if name in modules:
            return f"[`{name}`](../{page}#{anchor(name)})"
    raise LookupError(f"The API reference does not describe {name}.")


# --- The source


class Source:
    """The source file of a module."""

    def __init__(self, module: str) -> None:
        self.module = sys.modules[module]
        path = Path(self.module.__file__)
        self._lines = path.read_bytes().splitlines()
        self._path = "/".join(path.parts[-module.count(".") - 1 - (path.stem == "__init__") :])
        self.body = list(flatten(ast.parse(path.read_bytes()).body))

    def quote(self, node: ast.expr) -> str:
        """Return an expression as the source writes it, on one line."""
        lines = self._lines[node.lineno - 1 : node.end_lineno]
        lines[-1] = lines[-1][: node.end_col_offset]
        lines[0] = lines[0][node.col_offset :]
        text = "\n".join(line.decode().partition("  # ")[0].strip() for line in lines)
        return re.sub(r"(?<=[(\[{])\n|,?\n(?=[)\]}])", "", text).replace("\n", " ")

    def link(self, name: str) -> str:
        """Return a link to a definition. A line number would change with unrelated edits."""
        return f"Source: [`{name}`](../../src/{self._path})"


read_source = cache(Source)


def flatten(body: list[ast.stmt]) -> Iterator[ast.stmt]:
    """Yield the statements of a block, with those that a condition such as ``TYPE_CHECKING`` guards."""
    for statement in body:
        yield from statement.body if isinstance(statement, ast.If) else [statement]


def locate(value: Any) -> tuple[Source, list[Any]]:
    """Return the source of a class or function, and its definitions. Overloads come first."""
    source = read_source(DEFINING_MODULES.get(value, value.__module__))
    return source, [node for node in source.body if getattr(node, "name", "") == value.__name__]


def read_docstring(value: Any) -> str:
    return ast.get_docstring(locate(value)[1][-1]) or ""


def list_bases(cls: type) -> Iterator[tuple[Any, str, dict[str, str]]]:
    """Yield each base class, its name in the source, and the values of its type variables."""
    source, (node,) = locate(cls)
    for expression in node.bases:
        is_generic = isinstance(expression, ast.Subscript)
        name = source.quote(expression.value if is_generic else expression)
        first, *rest = name.split(".")
        base = reduce(getattr, rest, getattr(source.module, first, None))
        arguments = getattr(expression.slice, "elts", [expression.slice]) if is_generic else []
        variables = (variable.__name__ for variable in getattr(base, "__parameters__", ()))
        yield base, name, dict(zip(variables, map(source.quote, arguments), strict=False))


# --- Members


class Member(NamedTuple):
    """A method, a property or an attribute."""

    source: Source
    owner: str
    nodes: list[Any]
    docstring: str
    type_values: dict[str, str]
    """The values of a base's type variables, so that ``Job.get`` returns ``JobStatus``, not ``S``."""

    @property
    def is_method(self) -> bool:
        node = self.nodes[0]
        return isinstance(node, Function) and not any(
            self.source.quote(decorator).endswith("property") for decorator in node.decorator_list
        )

    def fill(self, text: str) -> str:
        return re.sub(r"\w+", lambda word: self.type_values.get(word[0], word[0]), text)


@cache
def list_members(cls: type) -> dict[str, Member]:
    """Return the members of a class, with those that it inherits from an internal class."""
    members: dict[str, Member] = {}
    for base, _, values in reversed(list(list_bases(cls))):
        if is_defined_here(base) and base not in documented_names():
            for name, member in list_members(base).items():
                members[name] = member._replace(type_values=values | member.type_values)
    source, (node,) = locate(cls)
    described = read_section(read_docstring(cls), "Attributes")
    body = list(flatten(node.body))
    functions: dict[str, list[Function]] = {}
    for statement in body:
        if isinstance(statement, Function):
            functions.setdefault(statement.name, []).append(statement)
    in_constructor = [line for function in functions.get("__init__", ()) for line in function.body]
    for block, prefix in ((body, ""), (in_constructor, "self.")):
        for statement, following in pairwise([*block, None]):
            match statement:
                case ast.AnnAssign(target) | ast.Assign([target]):
                    name = source.quote(target).removeprefix(prefix)
                case _:
                    continue
            match following:
                case ast.Expr(ast.Constant(str(docstring))):
                    pass
                case _:
                    docstring = described.get(name, "")
            if docstring or not prefix or name in vars(cls).get("__slots__", ()):
                members[name] = Member(source, cls.__name__, [statement], docstring, {})
    for name, nodes in functions.items():
        docstring = next(filter(None, map(ast.get_docstring, nodes)), "")
        members[name] = Member(source, cls.__name__, nodes, docstring, {})
    return members


def name_bases(cls: type) -> Iterator[str]:
    """Yield the names of the base classes. An internal one is replaced by its own bases."""
    for base, name, _ in list_bases(cls):
        if base in documented_names():
            yield base.__name__
        elif is_defined_here(base):
            yield from name_bases(base)
        elif name not in ("Generic", "ABC"):
            yield name


# --- Signatures


def list_parameters(source: Source, function: Function) -> list[str]:
    def describe(argument: ast.arg, default: ast.expr | None = None, stars: str = "") -> str:
        annotation = f": {source.quote(argument.annotation)}" if argument.annotation else ""
        equals = " = " if annotation else "="
        return (
            f"{stars}{argument.arg}{annotation}{equals + source.quote(default) if default else ''}"
        )

    arguments = function.args
    positional = [*arguments.posonlyargs, *arguments.args]
    defaults = [None] * (len(positional) - len(arguments.defaults)) + arguments.defaults
    parameters = list(map(describe, positional, defaults, strict=True))
    if arguments.posonlyargs:
        parameters.insert(len(arguments.posonlyargs), "/")
    if arguments.vararg:
        parameters.append(describe(arguments.vararg, stars="*"))
    elif arguments.kwonlyargs:
        parameters.append("*")
    parameters += map(describe, arguments.kwonlyargs, arguments.kw_defaults, strict=True)
    if arguments.kwarg:
        parameters.append(describe(arguments.kwarg, stars="**"))
    if parameters[:1] in (["self"], ["cls"]):
        del parameters[: 2 if parameters[1:2] == ["/"] else 1]
    return parameters


def format_call(name: str, parameters: list[str], returns: str = "") -> str:
    line = f"{name}({', '.join(parameters)}){returns}"
    if len(line) <= LINE_MAX or not parameters:
        return line
    return "\n".join(
        [f"{name}(", *(f"    {parameter}," for parameter in parameters), f"){returns}"]
    )


def format_function(source: Source, nodes: list[Function]) -> str:
    """Return the signature of a function, or those of its overloads."""
    lines = []
    for node in nodes[:-1] or nodes:
        decorators = {source.quote(decorator) for decorator in node.decorator_list}
        shown = {"classmethod", "staticmethod", "contextmanager", "asynccontextmanager"}
        lines += [f"@{decorator}" for decorator in sorted(decorators & shown)]
        keyword = "async def" if isinstance(node, ast.AsyncFunctionDef) else "def"
        returns = f" -> {source.quote(node.returns)}"
        lines.append(format_call(f"{keyword} {node.name}", list_parameters(source, node), returns))
    return "\n".join(lines)


def list_constructor_parameters(cls: type) -> list[str]:
    """Return the parameters of a constructor, or none if applications do not call it."""
    for owner in filter(is_defined_here, cls.__mro__):
        if constructor := list_members(owner).get("__init__"):
            parameters = list_parameters(constructor.source, constructor.nodes[-1])
            return [] if re.match(INTERNAL_ARGUMENTS, "".join(parameters)) else parameters
        if dataclasses.is_dataclass(owner) or issubclass(owner, tuple):
            # The list of attributes has the types and the defaults.
            bare = [
                parameter.replace(
                    annotation=parameter.empty,
                    default=parameter.empty if parameter.default is parameter.empty else ...,
                )
                for parameter in inspect.signature(owner).parameters.values()
            ]
            text = str(inspect.Signature(bare)).replace("=Ellipsis", "=...")
            return re.findall(r"[^(), ]+", text)
    return []


def format_attribute(name: str, member: Member) -> str:
    node, quote = member.nodes[0], member.source.quote
    annotation = getattr(node, "annotation", None) or getattr(node, "returns", None)
    value = getattr(node, "value", None)
    match value:
        case ast.Call(ast.Name("field"), _, keywords):
            defaults = (one.value for one in keywords if one.arg == "default")
            has_factory = any(one.arg == "default_factory" for one in keywords)
            default = "..." if has_factory else next(map(quote, defaults), "")
        case ast.Call() if wrapped := re.search(r"httpx\.\w*Client\.\w+", quote(value)):
            return f"- `{name}(...)`<br>Takes the same arguments as `{wrapped[0]}`."
        case ast.expr() if node.col_offset == 4:  # in the class, and not in its constructor
            default = quote(value)
        case _:
            default = ""
    text = name + (f": {member.fill(quote(annotation))}" if annotation else "")
    text += default and f" = {default if len(default) <= VALUE_MAX else '...'}"
    return f"- `{text}`" + (member.docstring and f"<br>{format_description(member.docstring)}")


# --- Pages


def format_entry(heading: str, signature: str, docstring: str, link: str) -> str:
    return "\n\n".join(
        [heading, f"```python\n{signature}\n```", *format_docstring(docstring), link]
    )


def is_provider_detail(cls: type, member: str) -> bool:
    """Return whether a member only implements ``Provider``, in a way that applications need not know."""
    is_implementation = Provider in cls.__mro__[1:] and member in list_members(Provider)
    return is_implementation and member not in ("name", "retry_period", "ignored")


def describe(name: str, value: Any) -> Iterator[str]:
    """Yield the paragraphs about an exported class or function."""
    heading = f"### {title(name, value)}"
    if is_alias(name, value):
        yield f"{heading}\n\nAnother name for {link_name(documented_names()[value][0])}."
        return
    source, nodes = locate(value)
    link = source.link(value.__name__)
    if inspect.isfunction(value):
        signature = format_function(source, nodes)
        yield format_entry(heading, signature, read_docstring(value), link)
        return
    bases = ", ".join(dict.fromkeys(name_bases(value)))
    signature = f"class {value.__name__}" + (bases and f"({bases})")
    if parameters := list_constructor_parameters(value):
        signature += f"\n{format_call(value.__name__, parameters)}"
    yield format_entry(heading, signature, read_docstring(value), link)
    members = {
        name: member
        for name, member in list_members(value).items()
        if not name.startswith("_")
        and HIDDEN not in member.docstring
        and not is_provider_detail(value, name)
    }
    if attributes := [format_attribute(*item) for item in members.items() if not item[1].is_method]:
        yield "\n".join(attributes)
    for method, member in sorted(members.items()):
        if member.is_method:
            yield format_entry(
                f"#### method {value.__name__}.{method}",
                member.fill(format_function(member.source, member.nodes)),
                member.docstring,
                member.source.link(f"{member.owner}.{method}"),
            )


def list_links(values: dict[str, Any]) -> str:
    return ", ".join(
        f"[`{name.rpartition('.')[2]}`](#{anchor(title(name, value))})"
        for name, value in values.items()
    )


def describe_module(module: str) -> Iterator[str]:
    groups: dict[str, dict[str, Any]] = {"Classes": {}, "Functions": {}, "Exceptions": {}}
    # Landed comes first, because every application starts with it.
    for name, value in sorted(exports(module).items(), key=lambda item: item[1] is not Landed):
        kind = "Functions" if inspect.isfunction(value) else "Classes"
        groups["Exceptions" if is_exception(value) else kind][name] = value
    groups["Related types"] = related_types(module)
    yield f"## {module}"
    yield link_pages(summary(inspect.cleandoc(import_module(module).__doc__)))
    yield "\n".join(f"- {kind}: {list_links(group)}" for kind, group in groups.items() if group)
    if related_types(module):
        yield (
            "Landed returns the related types, or you implement them without inheriting. "
            "Do not import them, because their modules may change."
        )
    for group in groups.values():
        for name, value in group.items():
            yield from describe(name, value)


def api(page: str) -> str:
    return "\n\n".join(part for module in PAGES[page] for part in describe_module(module))


def exceptions() -> str:
    return table(
        ("Exception", "Meaning"),
        (
            (link_name(name), summary(read_docstring(value)))
            for value, (name, _) in documented_names().items()
            if is_exception(value)
        ),
    )
