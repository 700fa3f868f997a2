"""Builds a Django, DRF or django-ninja view from a shape, with or without ``@landed.once``."""

from contextlib import suppress
from typing import NamedTuple
from uuid import uuid4

import ninja
from asgiref.sync import sync_to_async
from django import forms
from django.contrib.auth.decorators import user_passes_test
from django.contrib.auth.mixins import UserPassesTestMixin
from django.core.exceptions import BadRequest, PermissionDenied
from django.db import DatabaseError, IntegrityError, connection, transaction
from django.http import Http404, HttpResponse, JsonResponse
from django.shortcuts import redirect
from django.urls import path
from django.utils.decorators import method_decorator
from django.views import View, generic
from ninja.errors import HttpError
from ninja.throttling import BaseThrottle
from rest_framework import exceptions, generics, serializers, viewsets
from rest_framework.decorators import action, api_view
from rest_framework.response import Response
from rest_framework.views import APIView
from store import access
from store.models import Row

Status = getattr(ninja.responses, "Status", lambda *pair: pair)  # older releases take a tuple
PLAIN = ("function", "async_function", "method", "async_method", "on_post", "on_dispatch")
PLAIN += ("async_on_post", "async_on_dispatch", "subclass", "generic_form")
PLAIN += ("dispatch_writes", "dispatch_catches", "dispatch_checks")
REST = ("api_view", "api_method", "api_on_dispatch", "api_envelope", "action", "perform_create")
REST += ("api_dispatch_writes", "api_get_object", "api_subclass")
NINJA = ("ninja", "async_ninja", "ninja_router")
KINDS = PLAIN + REST + NINJA
MODES = ("autocommit", "atomic_requests", "non_atomic_view", "atomic_above", "atomic_below")
MODES += ("atomic_middleware",)
STEPS = (
    *("write", "read", "raw_write", "update_nothing", "on_commit", "block", "durable"),
    *("block_rolls_back", "catch_around_block", "catch", "catch_bulk", "catch_read", "catch_value"),
)
ENDINGS = (
    *("created", "return409", "return429", "return503", "set_rollback"),
    *("raise400", "raise403", "raise404", "raise429", "crash"),
    *("busy409", "own409", "own302", "invalid200"),
)
BODIES = ("json", "form")


class Shape(NamedTuple):
    kind: str
    mode: str
    steps: str
    """Joined by dots."""
    ending: str
    body: str = "json"
    """A form has its key in a field."""

    def __str__(self):
        return "-".join(self)


class Item(ninja.Schema):
    item: str


class Names(ninja.Schema):
    names: list[str]


class ItemSerializer(serializers.Serializer):
    item = serializers.CharField()


class AddressForm(forms.Form):
    email = forms.EmailField()


class NinjaThrottle(access.Throttle, BaseThrottle): ...


class Application:
    """One view at ``/rows``. It is also its own URLconf."""

    def __init__(self, shape, once):
        self.shape, self.hooks, self.runs, self.before_ending = shape, [], 0, lambda: None
        self.user = "ann"
        same, atomic = (lambda view: view), transaction.atomic
        above = atomic if shape.mode == "atomic_above" else same
        below = atomic if shape.mode == "atomic_below" else same
        family = self._plain if shape.kind in PLAIN else self._rest
        view = (self._ninja if shape.kind in NINJA else family)(lambda f: above(once(below(f))))
        if shape.mode == "non_atomic_view":
            view = transaction.non_atomic_requests(view)
        self.urlpatterns = [path("" if shape.kind in NINJA else "rows", view)]

    def work(self):
        """Run the steps, and return the status and body or raise."""
        self.runs += 1
        for index, step in enumerate(filter(None, self.shape.steps.split("."))):
            self._step(step, f"{step} {index} {self.user}")
        self.before_ending()
        ending, kind = self.shape.ending, self.shape.kind
        if ending == "crash":
            raise ZeroDivisionError
        if ending.startswith("own"):
            raise access.OwnError(int(ending[-3:]))
        if ending == "invalid200":
            assert not AddressForm({}).is_valid()
        if ending in ("raise403", "raise404"):
            raise PermissionDenied if ending == "raise403" else Http404
        if ending.startswith("raise"):
            if kind in NINJA:
                raise HttpError(int(ending[-3:]), "no")
            if kind in REST:
                raise (
                    exceptions.ValidationError if ending == "raise400" else exceptions.Throttled(3)
                )
            raise BadRequest
        body = {"names": [self.user], "secret": "filtered by the schema"}
        if ending == "set_rollback":
            transaction.set_rollback(True)
            return 409, body
        return (201 if ending == "created" else int(ending[-3:])), body

    @property
    def headers(self):
        return {"X-Note": "kept"} | ({"Retry-After": "5"} if self.shape.ending == "busy409" else {})

    def write(self, name):
        return Row.objects.create(name=f"{name} {self.user}#{uuid4().hex}")

    def _step(self, step, name):  # one branch for each step
        create = Row.objects.create
        if step == "write":
            create(name=name)
        elif step == "read":
            list(Row.objects.iterator())
        elif step == "raw_write":
            with connection.cursor() as cursor:
                cursor.executemany("insert into store_row (name, owner) values (%s, '')", [[name]])
        elif step == "update_nothing":
            Row.objects.filter(name="missing").update(owner="")
        elif step == "on_commit":
            transaction.on_commit(lambda: self.hooks.append(name))
        elif step in ("block", "durable"):
            with transaction.atomic(durable=step == "durable"):
                create(name=name)
        elif step in ("block_rolls_back", "catch_around_block"):
            with suppress(KeyError, IntegrityError), transaction.atomic():
                create(name=name)
                transaction.on_commit(lambda: self.hooks.append(name))
                create(name="taken") if step == "catch_around_block" else {}[name]
        elif step == "catch":
            with suppress(IntegrityError):
                create(name="taken")
        elif step == "catch_bulk":
            with suppress(IntegrityError):
                Row.objects.bulk_create([Row(name=name), Row(name="taken")], batch_size=1)
        elif step == "catch_read":
            with suppress(DatabaseError), connection.cursor() as cursor:
                cursor.execute("select * from missing")
        elif step == "catch_value":
            with suppress(ValueError):
                create(id="not a number", name=name)

    def _plain(self, decorate):
        def respond():
            status, body = self.work()
            return JsonResponse(body, status=status, headers=self.headers)

        def function(*_):
            return respond()

        async def async_function(*_):
            return await sync_to_async(respond)()

        class Checked(UserPassesTestMixin, View):
            raise_exception = True

            def test_func(self):
                return access.is_allowed(self.request.user)

            def post(self, request):
                return respond()

        class Method(Checked):
            @decorate
            def post(self, request):
                return respond()

        kind, check = self.shape.kind, user_passes_test(access.is_allowed)
        if kind.endswith("function"):
            return check(decorate(function if kind == "function" else async_function))
        if kind == "async_method":

            class AsyncMethod(View):
                @decorate
                async def post(self, request):
                    return await async_function()

            return check(AsyncMethod.as_view())
        if kind.startswith("async_on_"):

            @method_decorator(decorate, name=kind.removeprefix("async_on_"))
            class Async(View):
                async def post(self, request):
                    return await async_function()

            return check(Async.as_view())
        if kind == "method":
            return Method.as_view()
        if kind.startswith("on_"):
            return method_decorator(decorate, name=kind.removeprefix("on_"))(Checked).as_view()
        return self._derived(decorate, Checked, Method, respond).as_view()

    def _derived(self, decorate, checked, protected, respond):
        """Return a class with code of its own around the handler."""
        application = self

        class Subclass(protected):
            @decorate
            def post(self, request):
                application.write("subclass")
                return super().post(request)

        class Generic(generic.FormView):
            form_class = forms.Form

            def form_valid(self, form):
                return respond()

        class Writes(View):
            def dispatch(self, request):
                application.write("before")
                response = super().dispatch(request)
                application.write("after")
                return response

        class Catches(View):
            def dispatch(self, request):
                try:
                    return super().dispatch(request)
                except access.OwnError:
                    application.write("caught")
                    return redirect("/bank")

        class Checks(View):
            def dispatch(self, request):
                is_empty = Row.objects.exclude(name="taken").exists()
                if is_empty and application.shape.body == "form":
                    raise Row.DoesNotExist  # as a query for the open basket does
                return redirect("/basket") if is_empty else super().dispatch(request)

        kind, members = self.shape.kind, {}
        if kind == "subclass":
            return Subclass
        if kind == "generic_form":
            members = {"post": Generic.post}
        inner = {"dispatch_writes": Writes, "dispatch_catches": Catches, "dispatch_checks": Checks}
        page = type("Page", (checked, inner.get(kind, Generic)), members)
        return method_decorator(decorate, name="dispatch")(page)

    def _rest(self, decorate):
        application, kind = self, self.shape.kind

        def function(request):
            assert request.data == {"item": "tea"}
            status, body = self.work()
            return Response(body, status, headers=self.headers)

        class Plain(APIView):
            def post(self, request):
                return function(request)

        class Method(APIView):
            @decorate
            def post(self, request):
                return function(request)

        class Envelope(Method):
            def finalize_response(self, request, response, *args, **kwargs):
                response.data = {"result": response.data}
                return super().finalize_response(request, response, *args, **kwargs)

        class Actions(viewsets.ViewSet):
            @action(["post"], detail=False)
            @decorate
            def place(self, request):
                return function(request)

        class Create(generics.CreateAPIView):
            serializer_class = ItemSerializer

            @decorate
            def perform_create(self, serializer):
                application.work()

        class Writes(Plain):
            def dispatch(self, request):
                response = super().dispatch(request)
                if response.status_code == 201:
                    application.write("after")
                return response

        class Cart(APIView):
            def get_object(self):
                return Row.objects.get_or_create(name=f"open cart {application.user}")[0]

            @decorate
            def post(self, request):
                Row.objects.filter(pk=self.get_object().pk).update(name=f"cart {application.user}")
                return function(request)

        class Subclass(Method):
            @decorate
            def post(self, request):
                application.write("subclass")
                return super().post(request)

        on_dispatch = method_decorator(decorate, name="dispatch")
        return {
            "api_dispatch_writes": lambda: on_dispatch(Writes).as_view(),
            "api_get_object": Cart.as_view,
            "api_subclass": Subclass.as_view,
            "api_view": lambda: api_view(["POST"])(decorate(function)),
            "api_method": Method.as_view,
            "api_on_dispatch": lambda: on_dispatch(Plain).as_view(),
            "api_envelope": Envelope.as_view,
            "action": lambda: Actions.as_view({"post": "place"}),
            "perform_create": Create.as_view,
        }[kind]()

    def _ninja(self, decorate):
        def authenticate(request):
            return "permission" not in access.denied and access.find_user(
                request.headers["X-Token"]
            )

        def function(request, new: Item, response: HttpResponse):
            for name, value in self.headers.items():
                response[name] = value
            return Status(*self.work())

        async def async_function(request, new: "Item"):
            return Status(*await sync_to_async(self.work)())

        api = ninja.NinjaAPI(auth=authenticate, throttle=NinjaThrottle(), docs_url=None)
        router = ninja.Router() if self.shape.kind == "ninja_router" else api
        route = router.post("rows", response=dict.fromkeys((200, 201, 409, 429, 503), Names))
        route(decorate(async_function if self.shape.kind == "async_ninja" else function))
        if router is not api:
            api.add_router("", router)
        return api.urls
