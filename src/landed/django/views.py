"""``@landed.once`` on views of Django, Django REST framework (DRF) and django-ninja.

This module finds the request and the handler for each place that the decorator can have. ``exchange.py``
handles the request.
"""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable
from typing import Any, Final, cast

from asgiref.sync import async_to_sync, iscoroutinefunction, markcoroutinefunction, sync_to_async
from django.conf import settings
from django.db import connections
from django.http import HttpRequest
from django.views import View

from landed._internal.annotations import signature_of
from landed._internal.errors import ConfigurationError
from landed.django.exchange import ACTIVE, Call, Caller, Exchange
from landed.django.once import DjangoFunction, WriteRefusal, is_held
from landed.django.requests import unwrap_request
from landed.django.responses import OPERATION
from landed.idempotency.checks import dependency_of
from landed.idempotency.models import SAFE_METHODS
from landed.idempotency.once import OnceFunction, Options
from landed.idempotency.views import (
    PROTECTED,
    check_callers,
    check_handlers,
    check_nesting,
    expects_key,
    safe_write_error,
)

_HANDLER_OF_HOOK: Final = {
    "perform_create": "create",
    "perform_update": "update",
    "perform_destroy": "destroy",
    "form_valid": "post",
}
"""A retry must not repeat the validation that precedes these methods, so their handler is protected."""
_UNSAFE_HANDLERS: Final = ("post", "put", "patch", "delete")


# --- Decorating ---------------------------------------------------------------------------------


def is_view(once: OnceFunction) -> bool:
    """Return whether a ``@landed.once`` function must be wrapped as a Django view.

    This is true if the function runs in Django's transaction, or if its first parameter is a
    request.
    """
    if isinstance(once, DjangoFunction):
        return True
    first = next((p for p in once.parameters if p.name != "self"), None)
    if not settings.configured or first is None or any(map(dependency_of, once.parameters)):
        return False
    if first.annotation in (first.empty, Any) or isinstance(first.annotation, str):
        return first.name == "request"
    return _is_framework_class(first.annotation)


def _is_framework_class(kind: object) -> bool:
    packages = {base.__module__.partition(".")[0] for base in getattr(kind, "__mro__", ())}
    return not packages.isdisjoint({"django", "rest_framework"})


def make_view(once: OnceFunction, caller: Caller, direct: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a function as an idempotent Django view, and return the wrapper.

    If the wrapper is called without an HTTP request, it calls the ``direct`` callback instead.

    Raises:
        ConfigurationError: The decorators are in an order that lets a retry skip access checks.
    """
    function = once.function
    _check_order(function)
    if function.__name__ in _HANDLER_OF_HOOK and once.parameters[0].name == "self":
        return _Hook(once, caller)

    def view(*args: Any, **given: Any) -> Any:
        if find_request(args, given) is not None:
            return respond(once, caller, function, args, given)
        if not callable(once.key):
            if args and once.parameters[0].name == "self" and _is_framework_class(type(args[0])):
                raise _not_a_handler(function)
            if isinstance(once, DjangoFunction) and not is_held(connections[once.alias]):
                raise ConfigurationError(
                    f"{once.stable_name} was called without a request, so @landed.once has no key. "
                    "Derive a key from its arguments, such as @landed.once(key=lambda order: order), "
                    "or move the decorator to the view that calls it."
                )
        return direct(once, args, given)

    async def async_view(*args: Any, **given: Any) -> Any:
        return await view(*args, **given)

    wrapper: Any = functools.wraps(function)(async_view if iscoroutinefunction(function) else view)
    # django-ninja would resolve string annotations in this module.
    wrapper.__signature__ = once.signature
    vars(wrapper)[PROTECTED] = True
    others = getattr(function, "_ninja_contribute_to_operation", [])
    wrapper._ninja_contribute_to_operation = [_record_operation, *others]
    return cast("Callable[..., Any]", wrapper)


def decorate_method(
    function: Callable[..., Any],
    declare: Callable[[Callable[..., Any], Options], OnceFunction],
    options: Options,
    caller: Caller,
    declared: dict[object, OnceFunction],
) -> Any:
    """Wrap a method decorated with ``@method_decorator(landed.once)`` as an idempotent view.

    Return ``None`` if ``function`` does not come from ``method_decorator``. Django applies the
    decorator again on every request, so the result of inspecting each method is cached in the
    ``declared`` dictionary.
    """
    if getattr(function, "__qualname__", "") == "_update_method_wrapper.<locals>.dummy":
        declare(function, options)  # only to validate the options
        vars(function)[PROTECTED] = True
        return function
    found: Any = inspect.unwrap(function, stop=lambda each: isinstance(each, functools.partial))
    if not (hasattr(found, "__wrapped__") and inspect.ismethod(found.func)):
        return None
    instance, method = found.func.__self__, found.func.__func__
    kind = type(instance)
    if (identity := (kind, method, *options.values())) not in declared:
        # The method may be inherited, as `create` is by every ViewSet.
        name = options.get("name") or f"{kind.__module__}.{kind.__qualname__}.{method.__name__}"
        declared[identity] = declare(method, {**options, "name": name})
    once = declared[identity]

    @functools.wraps(function)
    def view(*args: Any, **given: Any) -> Any:
        if find_request(args, given) is None:
            raise _not_a_handler(function)
        return respond(once, caller, function, args, given, instance)

    return view


class _Hook:
    """A descriptor for ``@landed.once`` on methods such as ``perform_create`` or ``form_valid``.

    The descriptor makes the whole request handler (``create`` or ``post``) idempotent, so that a
    retry skips validation as well.
    """

    def __init__(self, once: OnceFunction, caller: Caller) -> None:
        self._once, self._caller = once, caller
        for option in (once.key, once.fence):
            if callable(option) and set(signature_of(option).parameters) - {"self", "request"}:
                raise ConfigurationError(
                    f"The key of {once.function.__name__} is needed before its arguments exist, "
                    "because the whole request is deduplicated. Derive the key "
                    'from the request: key=lambda request: request.data["cart"].'
                )

    def __call__(self, *_args: Any, **_given: Any) -> Any:
        raise ConfigurationError(
            f"Another decorator hides @landed.once on {self._once.function.__name__}. Write "
            "@landed.once above the other decorator, or decorate the handler, such as post()."
        )

    def __set_name__(self, owner: Any, name: str) -> None:
        once, caller, handler_name = self._once, self._caller, _HANDLER_OF_HOOK[name]
        own = vars(owner).get(handler_name)

        @functools.wraps(own or getattr(owner, handler_name, once.function))
        def handler(view: Any, /, *args: Any, **given: Any) -> Any:
            inner = own.__get__(view) if own else getattr(super(owner, view), handler_name, None)
            if inner is None:  # the hook is in a mixin, and this view only reads
                return view.http_method_not_allowed(*args, **given)
            return respond(once, caller, inner, args, given, view)

        @functools.wraps(once.function)
        def hook(view: Any, /, *args: Any, **given: Any) -> Any:
            if not vars(unwrap_request(view.request)).get(ACTIVE):
                raise ConfigurationError(
                    f"{type(view).__name__}.{name} was called outside of {owner.__name__}.{handler_name}, "
                    "so a retry would repeat it. Add @landed.once to the method that handles this request."
                )
            return once.function(view, *args, **given)

        handler.__name__ = handler_name
        vars(handler)[PROTECTED] = True
        setattr(owner, handler_name, handler)
        setattr(owner, name, hook)


def _check_order(function: Callable[..., Any]) -> None:
    name = getattr(function, "__name__", "view")
    is_operation = type(getattr(function, "__self__", None)).__module__ == "ninja.operation"
    if isinstance(function, type):
        raise ConfigurationError(
            f"@landed.once cannot decorate the class {name}. Write it on the handler, such as post(), "
            'or write @method_decorator(landed.once, name="dispatch") on the class.'
        )
    if is_operation or hasattr(function, "_ninja_operation"):
        fix = "Write @landed.once directly below @api.post(...), without decorate_view."
    elif view_class := getattr(function, "cls", None) or getattr(function, "view_class", None):
        name = view_class.__name__
        fix = (
            "Write @landed.once below @api_view. For a class, write it on the handler, or write "
            '@method_decorator(landed.once, name="dispatch") on the class.'
        )
    elif hasattr(function, "login_url"):
        fix = (
            "Write @landed.once below @login_required, @permission_required and @user_passes_test."
        )
    else:
        return
    raise ConfigurationError(f"A retry of {name} would skip its access checks. {fix}")


def check_view_class(view: Any, method: str | None = None) -> None:
    """Raise an error if a retry would repeat code of a class-based view, for one HTTP method or for any."""
    methods = [each for each in _UNSAFE_HANDLERS if method in (None, each.upper())]
    kind = getattr(view, "cls", None) or getattr(view, "view_class", None)
    if not isinstance(kind, type) or hasattr(getattr(kind, "dispatch", None), PROTECTED):
        return
    for each in methods:
        check_callers(kind, (), "dispatch")
        check_handlers(kind, tuple(_handlers_of(getattr(view, "actions", None), each)))


def _not_a_handler(function: Callable[..., Any]) -> ConfigurationError:
    return ConfigurationError(
        f"{function.__qualname__} does not receive the request, so it has no idempotency key. Write "
        "@landed.once on the method that handles the request, such as post or create."
    )


def _record_operation(operation: Any) -> None:
    """Make a django-ninja endpoint store its ``Operation`` object on each request it handles.

    Landed needs the ``Operation`` to build the response. The object is not known in advance,
    because a router copies it each time the router is mounted.
    """
    from ninja.decorators import decorate_view  # noqa: PLC0415  # only ninja calls this

    def decorate(run: Any) -> Any:
        @functools.wraps(run)
        def run_recorded(request: HttpRequest, *args: Any, **given: Any) -> Any:
            vars(request)[OPERATION] = inspect.unwrap(run).__self__
            return run(request, *args, **given)

        return markcoroutinefunction(run_recorded) if iscoroutinefunction(run) else run_recorded

    def placeholder() -> None: ...

    vars(placeholder)["_ninja_operation"] = operation
    decorate_view(decorate)(placeholder)


# --- Responding ---------------------------------------------------------------------------------


def find_request(args: tuple[Any, ...], given: dict[str, Any]) -> Any:
    """Return the request among the arguments of a function or method, or ``None``."""
    candidates = (*args[:2], given.get("request"))
    return next(
        (each for each in candidates if isinstance(unwrap_request(each), HttpRequest)), None
    )


def respond(
    once: OnceFunction,
    caller: Caller,
    function: Callable[..., Any],
    args: tuple[Any, ...],
    given: dict[str, Any],
    view: Any = None,
    *,
    is_handler: bool = False,
) -> Any:
    """Call a view at most once per idempotency key, and return its new or stored response.

    The result is an awaitable if ``function`` is async. ``is_handler`` means that the decorator is
    on ``dispatch``, and that ``function`` is the handler which it calls.
    """
    request = find_request(args, given)
    raw, is_orm = unwrap_request(request), isinstance(once, DjangoFunction)
    if raw is not request:
        view = request.parser_context["view"]
    elif view is None and args and isinstance(args[0], View):
        view = args[0]
    is_dispatch = view is not None and function.__name__ == "dispatch" and not is_handler
    is_async = (
        getattr(view, "view_is_async", False) if is_dispatch else iscoroutinefunction(function)
    )
    bound = functools.partial(function, *args, **given)
    if is_dispatch:
        _protect_handler(once, caller, view, request.method)
        if not is_orm or request.method in SAFE_METHODS:
            return bound()
    elif is_orm and request.method in SAFE_METHODS:
        return _pass_through(once, request.method, bound, is_async=is_async)
    names = [p.name for p in once.parameters if p.name != "self" and p.kind is not p.VAR_POSITIONAL]
    # The method's class need not be a view. It may be a step of a checkout, for example.
    is_method = any(p.name == "self" for p in once.parameters)
    has_self = bool(args) and args[0] is not request and (is_method or args[0] is view)
    positional = dict(zip(names, args[has_self:], strict=False))
    defaults = {p.name: p.default for p in once.parameters if p.default is not p.empty}
    arguments = {**defaults, **positional, **given, "request": request}
    arguments["self"] = args[0] if has_self else view
    call = Call(once, caller, request, view, given, arguments)
    if not is_dispatch:
        _check_order(function)
    if is_orm and (exchange := vars(raw).get(ACTIVE)):
        return _join(exchange, call, bound, is_dispatch=is_dispatch, is_async=is_async)
    if is_dispatch:
        check_callers(type(view), (), "dispatch")
    elif view is not None and not is_handler:
        handlers = _handlers_of(getattr(view, "action_map", None), request.method.lower())
        check_callers(type(view), handlers, function.__name__)
    if is_orm:
        blocking = _to_blocking(bound) if is_async else bound
        serve = functools.partial(Exchange(call).serve, blocking, is_dispatch=is_dispatch)
    elif is_async and once.session is not None:
        raise ConfigurationError(
            f"{function.__name__} is an async Django view with a SQLAlchemy session. Write `def`."
        )
    else:
        call = call._replace(once=once.with_function(function, args))
        serve = functools.partial(Exchange(call).serve_without_orm)
    return sync_to_async(serve)() if is_async else serve()


def _join(
    exchange: Exchange, call: Call, bound: Callable[[], Any], *, is_dispatch: bool, is_async: bool
) -> Any:
    """Run a decorated function inside another, such as the handler of a decorated ``dispatch``."""
    outer, inner = exchange.call.once, call.once
    is_first = exchange.identity is None and not is_dispatch
    # The first handler's key applies, but the transaction is already that of dispatch().
    check_nesting(outer, inner, has_own_key=is_first)
    if not is_first:
        return bound()

    async def run_async() -> Any:
        await sync_to_async(exchange.claim)(call)
        with exchange.stopping():
            return await bound()

    if is_async:
        return run_async()
    exchange.claim(call)
    with exchange.stopping():
        return bound()


def _to_blocking(bound: Callable[[], Any]) -> Callable[[], Any]:
    """Wrap an async view, so that its ORM calls come back to the thread that has the transaction."""

    async def run() -> Any:
        return await bound()

    return cast("Callable[[], Any]", async_to_sync(run))


def _handlers_of(actions: dict[str, str] | None, method: str) -> list[str]:
    """Return the names of the methods through which a class may handle a request, outermost first."""
    names = [(actions or {}).get(method, method)]
    return [*names, "partial_update"] if names == ["patch"] else names


def _protect_handler(once: OnceFunction, caller: Caller, view: Any, method: str) -> None:
    """Make a retry stop at the handler, such as ``post``, so that the checks in ``dispatch`` run."""
    has_handler = any(hasattr(view, each) for each in (*_UNSAFE_HANDLERS, "perform_authentication"))
    if not has_handler and method not in SAFE_METHODS:
        raise ConfigurationError(
            f"{type(view).__name__} has no post(), so a retry would have to run all of its dispatch(). "
            "Move the work into post(). For GraphQL, call landed.run in the resolver instead."
        )
    name = method.lower()
    handler = getattr(view, name, None) if name in view.http_method_names else None
    if handler is None or hasattr(handler, PROTECTED):  # its own options apply
        return

    @functools.wraps(handler)
    def protected(*args: Any, **given: Any) -> Any:
        if find_request(args, given) is None:
            raise ConfigurationError(
                f"{type(view).__name__} calls {name}() without the request. Write self.{name}(request)."
            )
        return respond(once, caller, handler, args, given, view, is_handler=True)

    vars(protected)[PROTECTED] = True
    setattr(view, name, protected)


def _pass_through(
    once: OnceFunction, method: str, bound: Callable[[], Any], *, is_async: bool
) -> Any:
    """Run a view for a GET or a similar request, and reject its writes if it expects protection."""
    assert isinstance(once, DjangoFunction)
    if not expects_key(once):
        return bound()

    def run() -> Any:
        refusal = WriteRefusal(safe_write_error(once, method))
        with connections[once.alias].execute_wrapper(refusal):
            response = _to_blocking(bound)() if is_async else bound()
        refusal.stop()
        return response

    return sync_to_async(run)() if is_async else run()
