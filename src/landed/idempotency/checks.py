"""Startup checks of an idempotent function's signature, annotations and source."""

from __future__ import annotations

import ast
import collections.abc
import functools
import inspect
import sys
import textwrap
import types
import typing
from collections.abc import Callable, Iterator, Sequence
from typing import Annotated, Any, Final

from landed._internal.annotations import annotations_of, signature_of
from landed._internal.errors import ConfigurationError

_ROUTING: Final = frozenset(
    {"get", "post", "put", "patch", "delete", "head", "options", "route", "api_route"}
)
"""The attribute names of route decorators in any framework, such as ``post`` in ``@app.post``."""
_DESCRIBING: Final = frozenset(
    {
        "annotated_doc",
        "annotated_types",
        "builtins",
        "fastapi",
        "msgspec",
        "pydantic",
        "typing_extensions",
    }
)
"""The packages whose ``Annotated`` metadata only describes or validates a value."""
_STREAMS: Final = frozenset(
    {
        collections.abc.AsyncGenerator,
        collections.abc.AsyncIterator,
        collections.abc.Generator,
        collections.abc.Iterator,
    }
)


def hints_of(function: Callable[..., Any], *, include_extras: bool = True) -> dict[str, Any]:
    """Resolve a function's annotations. ``include_extras`` keeps the metadata of ``Annotated``.

    As in FastAPI, a parameter with a ``Depends`` default may name a type that only the type checker imports.
    It resolves to ``Any``.

    Raises:
        ConfigurationError: another annotation names something that is not defined at run time.
    """
    namespace = getattr(inspect.unwrap(function), "__globals__", {})
    parameters = signature_of(function).parameters
    hints: dict[str, Any] = {}
    for name, annotation in annotations_of(function).items():
        if name == "return" and _is_flask_response(annotation):
            hints[name] = Any
            continue
        single = types.SimpleNamespace(__annotations__={name: annotation})
        try:
            hints |= typing.get_type_hints(single, namespace, include_extras=include_extras)
        except NameError as e:
            if "django" in sys.modules and next(iter(parameters), "") in ("self", "request"):
                hints[name] = annotation if name in parameters else Any  # Django does not read them
                continue
            if name not in parameters or dependency_of(parameters[name]) is None:
                raise ConfigurationError(
                    f"The annotations of {function.__name__} are read at startup, and {e}. Import it at "
                    "the top of the module, outside of `if TYPE_CHECKING:`."
                ) from None
            hints[name] = Any
    return hints


def _is_flask_response(annotation: object) -> bool:
    """Return whether an annotation is Flask's ``ResponseReturnValue``.

    That type cannot be resolved at run time.
    """
    if isinstance(annotation, str):
        return annotation.endswith("ResponseReturnValue")
    return annotation is getattr(sys.modules.get("flask.typing"), "ResponseReturnValue", ...)


def dependency_of(parameter: inspect.Parameter) -> Callable[..., Any] | None:
    """Return the function that a parameter names in FastAPI's ``Depends``, or ``None``.

    For example, return ``get_db`` for ``db: Session = Depends(get_db)``.
    """
    annotation = getattr(parameter.annotation, "__value__", parameter.annotation)  # a type alias
    for marker in (parameter.default, *getattr(annotation, "__metadata__", ())[::-1]):
        if type(marker).__name__ in ("Depends", "Security"):
            found: Callable[..., Any] = marker.dependency or next(kinds_of(annotation))
            return found
    return None


def is_injected(parameter: inspect.Parameter) -> bool:
    """Return whether FastAPI's ``Depends`` or a container, as with ``FromDishka[...]``, provides a parameter."""
    annotation = getattr(parameter.annotation, "__value__", parameter.annotation)
    packages = {
        type(m).__module__.partition(".")[0] for m in getattr(annotation, "__metadata__", ())
    }
    return dependency_of(parameter) is not None or not packages <= _DESCRIBING


def check(
    function: Callable[..., Any],
    parameters: Sequence[inspect.Parameter],
    returns: Any,
    *,
    key: object,
    fence: object,
) -> None:
    """Raise an error if a function and its options cannot be used with ``@landed.once``.

    Args:
        function: the decorated function.
        parameters: the function's parameters.
        returns: the function's return annotation.
        key: the decorator's ``key=`` option, which selects the idempotency key.
        fence: the decorator's ``fence=`` option, which rejects out-of-order requests.

    Raises:
        ConfigurationError: the function cannot be made idempotent. The message shows the fix.
    """
    name = function.__name__
    names = [parameter.name for parameter in parameters]
    known = {*names, "request"} if "self" in names else set(names)  # a view class has its request
    takes_any = any(parameter.kind is parameter.VAR_KEYWORD for parameter in parameters)
    for option, value, choices in (
        ("key", key, ("required", "optional")),
        ("fence", fence, (None, "header")),
    ):
        if callable(value):
            for missing in () if takes_any else signature_of(value).parameters.keys() - known:
                raise ConfigurationError(
                    f"The {option} function takes `{missing}`, which is not a parameter of {name}. The "
                    f"parameters are: {', '.join(names)}."
                )
        elif value not in choices:
            raise ConfigurationError(
                f"{option}= must be {choices[0]!r}, {choices[1]!r} or a function of the arguments, not {value!r}."
            )
    if fence is not None and key == "optional":
        raise ConfigurationError(
            'fence= requires an idempotency key on every request. Remove key="optional" from @landed.once.'
        )
    is_stream = inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)
    kinds = kinds_of(returns)
    # Django's response classes have a `streaming` attribute.
    if is_stream or any(
        kind in _STREAMS or getattr(kind, "streaming", 0) is True for kind in kinds
    ):
        raise stream_error(function)
    _check_return(function, returns)


def stream_error(function: Callable[..., Any], *, by: str = "") -> ConfigurationError:
    """Build the error for an idempotent function that streams its response.

    A stream cannot be stored for retries. ``by`` is the route setting that causes the streaming,
    such as ``response_class=FileResponse``. The message tells the user to remove that setting.
    """
    return ConfigurationError(
        f"{function.__name__} returns a stream, which cannot be stored for a retry. Return a value or a "
        f"regular response{by and f', and remove {by} from its route'}."
    )


def kinds_of(annotation: Any) -> Iterator[Any]:
    """Yield each type that an annotation allows: ``list`` and ``int`` for ``list[str] | int``."""
    origin = typing.get_origin(annotation)
    if origin in (typing.Union, types.UnionType):
        for member in typing.get_args(annotation):
            yield from kinds_of(member)
    elif origin is Annotated:
        yield from kinds_of(typing.get_args(annotation)[0])
    else:
        yield origin or annotation


def is_route_already(function: Callable[..., Any]) -> bool:
    """Return whether a route decorator such as ``@app.post`` is written below ``@landed.once``.

    That order is a mistake: the route would call the function without any idempotency check.
    """
    decorators = [
        each.func if isinstance(each, ast.Call) else each for each in _decorators_of(function)
    ]
    names = [getattr(each, "attr", None) for each in decorators]
    # Under another name, such as `once = landed.once`, it can only be known not to be the innermost.
    return not _ROUTING.isdisjoint(names[names.index("once") + 1 if "once" in names else -1 :])


def response_class_of(function: Callable[..., Any]) -> object:
    """Return the class in a decorator such as ``@app.get(..., response_class=X)``, or ``None``.

    It is found by parsing the function's source code.
    """
    for decorator in _decorators_of(function):
        for given in getattr(decorator, "keywords", ()):
            if given.arg == "response_class":
                first, *inner = ast.unparse(given.value).split(".")
                found = inspect.unwrap(function).__globals__.get(first)
                return functools.reduce(lambda at, name: getattr(at, name, None), inner, found)
    return None


def called_methods(method: Callable[..., Any], owner: type) -> list[str]:
    """Return the methods that a method's source calls through ``self``, ``super()`` or a base class."""
    receivers = {"self", "super", *(base.__name__ for base in owner.__mro__)}
    return [
        node.func.attr
        for node in ast.walk(_source_of(method) or ast.Pass())
        if isinstance(node, ast.Call)
        and isinstance(node.func, ast.Attribute)
        and ast.unparse(getattr(node.func.value, "func", node.func.value)) in receivers
    ]


def _decorators_of(function: Callable[..., Any]) -> list[ast.expr]:
    return getattr(_source_of(function), "decorator_list", [])


def _source_of(function: Callable[..., Any]) -> ast.stmt | None:
    try:
        (declared,) = ast.parse(textwrap.dedent(inspect.getsource(function))).body
    except (OSError, SyntaxError, TypeError, ValueError):  # for example, defined in a REPL
        return None
    return declared


def _check_return(function: Callable[..., Any], returns: Any) -> None:
    """Raise an error if a function is annotated to return a value but never returns one.

    Otherwise the mistake would only show at run time, after the function's writes.
    """
    if returns is Any or not {None, type(None), inspect.Signature.empty}.isdisjoint(
        kinds_of(returns)
    ):
        return
    declared = _source_of(function)
    if isinstance(declared, ast.FunctionDef | ast.AsyncFunctionDef) and not _returns_or_raises(
        declared
    ):
        raise ConfigurationError(
            f"{function.__name__} is annotated to return {getattr(returns, '__name__', returns)}, but has "
            "no `return` with a value. Add one, or write `-> None`."
        )


def _returns_or_raises(declared: ast.FunctionDef | ast.AsyncFunctionDef) -> bool:
    """Return whether the function returns a value anywhere, or ends with ``raise``."""
    inner: list[ast.AST] = list(declared.body)
    while inner:
        node = inner.pop()
        if isinstance(node, ast.Return) and not _is_none(node.value):
            return True
        if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda | ast.ClassDef):
            inner.extend(ast.iter_child_nodes(node))
    return isinstance(declared.body[-1], ast.Raise)


def _is_none(value: ast.expr | None) -> bool:
    return value is None or (isinstance(value, ast.Constant) and value.value is None)
