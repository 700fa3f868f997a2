"""Each shape that cannot be made safe raises, and doing what its message says gives a safe view."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, nullcontext, suppress
from functools import partial
from uuid import uuid4

import pytest
from asgiref.sync import sync_to_async
from cases_requests import FIRST, REPLAYED, Add, on_dispatch
from cases_views import RowForm, Rows, RowSerializer, add, names, route, summary  # noqa: F401
from django.contrib.auth.mixins import UserPassesTestMixin
from django.core import checks
from django.db import IntegrityError, connection, connections, transaction
from django.http import HttpResponse
from django.shortcuts import redirect
from django.template.response import TemplateResponse
from django.utils.decorators import method_decorator
from django.views import View
from rest_framework import generics
from rest_framework.views import APIView
from sqlalchemy import NullPool, create_engine, text
from store.effects import landed, restock
from store.models import Row

from landed import ConfigurationError, Rejected

# ruff: noqa: F811
pytestmark = pytest.mark.usefixtures("committed")


@pytest.fixture
def follow(route):
    """A function that checks a view's error, and then that the fixed view writes once."""

    def check(wrong, message, fixed, *, rows=1, status=201, **options):
        with pytest.raises(ConfigurationError, match=message):
            route(wrong)(**options)
        assert names() == []
        send = route(fixed)
        assert summary(send(**options), send(**options)) == [(status, "false"), (status, "true")]
        assert len(names()) == rows

    return check


def test_the_suggested_fix_for_a_caught_database_error_works(follow):
    def view(request, block):
        Row.objects.create(name="tea")
        with suppress(IntegrityError), block:
            Row.objects.create(name="tea")
        return HttpResponse(status=201)

    wrong = landed.once(lambda request: view(request, nullcontext()))
    fixed = landed.once(lambda request: view(request, transaction.atomic()))
    follow(wrong, "Put the statement that may fail in `with transaction.atomic", fixed)


def test_the_suggested_fix_for_a_write_in_a_thread_pool_works(follow):
    def work(request):
        with closing(connections["default"]), suppress(ConfigurationError):
            add(request)

    def view(request, start):
        with suppress(ConfigurationError):
            start(lambda: pool.submit(work, request).result())
        return HttpResponse(status=201)

    with ThreadPoolExecutor(1) as pool:
        wrong = landed.once(lambda request: view(request, lambda submit: submit()))
        fixed = landed.once(lambda request: view(request, transaction.on_commit))
        follow(wrong, "start the work in transaction.on_commit", fixed)


def test_the_suggested_fix_for_a_write_through_sqlalchemy_works(follow):
    def view(request, **options):
        engine = create_engine("sqlite://", poolclass=NullPool, **options)
        with engine.begin() as conn:
            conn.execute(text("CREATE TABLE metrics (n int)"))
            conn.execute(text("INSERT INTO metrics VALUES (1)"))
        return add(request)

    fixed = landed.once(lambda r: view(r, execution_options={"landed_unprotected": True}))
    follow(landed.once(view), "create that engine with execution_options", fixed)


def test_the_suggested_fix_for_setting_an_isolation_level_works(follow):
    def wrong(request):
        connection.cursor().execute("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
        return add(request)

    def fixed(request):
        with connection.cursor() as cursor:
            cursor.execute("SHOW transaction_isolation")
            assert cursor.fetchone() == ("serializable",)
        return add(request)

    if connection.vendor != "postgresql":
        pytest.skip("SQLite has no such statement")
    fixed = landed.once(isolation="serializable")(fixed)
    follow(landed.once(wrong), "Remove that statement, and write", fixed)


def test_the_suggested_fix_for_an_isolation_level_in_an_atomic_request_works(follow):
    connection.settings_dict["ATOMIC_REQUESTS"] = True
    wrong, fixed = (landed.once(isolation="serializable")(add) for _ in range(2))
    follow(wrong, "add @transaction.non_atomic_requests", transaction.non_atomic_requests(fixed))


def test_the_suggested_fix_for_a_dispatch_that_catches_the_handlers_exception_works(follow):
    class Checkout(View):
        def dispatch(self, request):
            try:
                return super().dispatch(request)
            except KeyError:
                return redirect("/bank")

        def post(self, request):
            raise KeyError(add(request))

    wrong = type("Page", (Checkout,), {"post": landed.once(Checkout.post)})
    message = r'write @method_decorator.*name="dispatch"\) on the class'
    follow(wrong.as_view(), message, on_dispatch(wrong).as_view(), status=302)


@pytest.mark.parametrize("is_async", [False, True])
def test_the_suggested_fix_for_an_outer_decorator_that_catches_the_exception_works(
    follow, route, is_async
):
    def catch(view, status=302):
        def call(request):
            with suppress(KeyError):
                return view(request)
            return HttpResponse(status=status)

        async def call_async(request):
            with suppress(KeyError):
                return await view(request)
            return HttpResponse(status=status)

        return call_async if is_async else call

    def raising(block):
        def view(request):
            with block():
                raise KeyError(add(request))

        async def async_view(request):
            return await sync_to_async(view)(request)

        return async_view if is_async else view

    view, discarding = raising(nullcontext), raising(transaction.atomic)
    assert route(catch(landed.once(view), 409))().status_code == 409
    assert route(catch(landed.once(discarding)))().status_code == 302
    message = "move the decorator that catches the exception below"
    follow(catch(landed.once(view)), message, landed.once(catch(view)), status=302)


def test_a_view_that_redirects_after_swallowing_a_database_error_raises_even_with_an_invalid_form(
    route,
):
    def view(request):
        assert not RowForm({}).is_valid()
        with suppress(IntegrityError):
            Row.objects.create(name=Row.objects.create(name="tea").name)
        return redirect("/thanks")

    with pytest.raises(ConfigurationError, match="nothing was saved"):
        route(landed.once(view))()


@pytest.mark.parametrize("mixins", [(), (UserPassesTestMixin,)])
def test_the_suggested_fix_for_overriding_an_idempotent_dispatch_method_works(follow, mixins):
    class Prepaid(on_dispatch(Add)):
        def dispatch(self, request):
            return add(request) and super().dispatch(request)

    wrong = type("Page", (*mixins, Prepaid), {"test_func": lambda _: True})
    message = r'Add the same @method_decorator.*name="dispatch"\) to Page'
    follow(wrong.as_view(), message, on_dispatch(wrong).as_view(), rows=2)


def test_the_suggested_fix_for_a_dispatch_without_a_handler_works(follow):
    class Wrong(View):
        def dispatch(self, request):
            return add(request)

    follow(on_dispatch(Wrong).as_view(), "Move the work into post", on_dispatch(Add).as_view())


def test_the_suggested_fix_for_a_dispatch_that_serves_unauthenticated_users_works(follow):
    class Wrong(Add):
        def dispatch(self, request):
            return add(request)

    wrong, fixed = (on_dispatch(each, caller="anonymous").as_view() for each in (Wrong, Add))
    follow(wrong, "Move that work into the handler", fixed)


def swallow(write):
    with suppress(ConfigurationError):
        write()


WRITES = {
    "row": lambda: add(None),
    "job": lambda: restock.later("tea"),
    "caught": lambda: swallow(lambda: add(None)),
}


@pytest.mark.parametrize("write", WRITES)
def test_a_write_in_an_idempotent_get_request_raises_even_if_the_view_catches_the_error(
    route, write
):
    view = landed.once(key=lambda: "k", name=uuid4().hex)(lambda request: WRITES[write]())
    with pytest.raises(ConfigurationError, match="writes during a GET"):
        route(view)(method="get")


def test_the_suggested_fix_for_changing_a_template_context_after_the_response_was_stored_works(
    follow,
):
    class Page(View):
        def dispatch(self, request):
            response = super().dispatch(request)
            response.context_data["form"] = "Thank you"
            return response

        def post(self, request):
            return TemplateResponse(request, "form.html", {}, status=201)

    wrong = method_decorator(landed.once, name="post")(type("Wrong", (Page,), {}))
    follow(wrong.as_view(), 'name="dispatch"', on_dispatch(Page).as_view(), rows=0)


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("place", ["dispatch", "before_initial", "after_initial"])
def test_the_suggested_fix_for_a_drf_view_that_writes_before_its_handler_works(
    follow, place, write
):
    class Wrong(APIView, Add):
        def dispatch(self, request):
            if place == "dispatch":
                WRITES[write]()
            return super().dispatch(request)

        def initial(self, request):
            if place == "before_initial":
                WRITES[write]()
            super().initial(request)
            if place == "after_initial":
                WRITES[write]()

    class Fixed(APIView):
        def post(self, request):
            return add(request) and add(request)

    wrong, fixed = (on_dispatch(each).as_view() for each in (Wrong, Fixed))
    follow(wrong, "Move the write into the handler", fixed, rows=2)


@pytest.mark.parametrize("name", ["post", "create"])
@pytest.mark.parametrize("is_derived", [False, True])
def test_the_suggested_fix_for_an_undecorated_override_in_an_idempotent_drf_view_works(
    route, name, is_derived
):
    once = landed.once(key=(lambda request: request.data["name"]) if is_derived else "required")

    class Base(generics.CreateAPIView):
        serializer_class = RowSerializer

        @once
        def perform_create(self, serializer):
            serializer.save()

    class Audited(Base):
        def post(self, request):
            return add(request) and Base.create(self, request)

        def create(self, request):
            return add(request) and Base.create(self, request)

    override, data = vars(Audited)[name], {"name": uuid4().hex}
    wrong = route(type("Wrong", (Base,), {name: override}).as_view())
    (error,) = checks.run_checks(tags=["landed"])
    assert (error.id, f"Audited.{name}" in error.msg) == ("landed.E007", True)
    with pytest.raises(ConfigurationError, match=f"Add the same @landed.once to .*Audited.{name}"):
        wrong(data)
    assert names() == []
    send = route(type("Fixed", (Base,), {name: once(override)}).as_view())
    assert checks.run_checks(tags=["landed"]) == []
    assert (summary(send(data), send(data)), len(names())) == ([FIRST, REPLAYED], 2)


def test_the_system_checks_do_not_mistake_an_orm_create_call_for_a_viewsets_idempotent_create(
    route,
):
    class Orders(Rows):
        def note(self, request):
            return HttpResponse(Row.objects.create(name="note").pk)

    route(Orders.as_view({"post": "note"}))
    assert checks.run_checks(tags=["landed"]) == []


@pytest.mark.parametrize("kind", ["function", "async", "dispatch"])
def test_the_suggested_fix_for_a_write_in_a_get_request_works(route, kind):
    def credit(payment):
        return Row.objects.create(name=uuid4().hex).pk

    def serve(once, write):
        def view(request, payment):
            return HttpResponse(write(payment))

        async def async_view(request, payment):
            return await sync_to_async(view)(request, payment)

        page = type("Page", (View,), {"get": staticmethod(view)})
        if kind == "dispatch":
            found = method_decorator(once, name="dispatch")(page).as_view()
        else:
            found = once(view if kind == "function" else async_view)
        return partial(route(found, "<payment>"), method="get", key=None, url=f"/{uuid4().hex}")

    once = landed.once(key=lambda payment: payment)
    with pytest.raises(ConfigurationError, match="Move the write into a function that takes no"):
        serve(once, credit)()
    assert names() == []
    for decorate in (lambda view: view, once):  # the view's own decorator may stay
        get = serve(decorate, once(credit))
        assert get().content == get().content
    assert len(names()) == 2


def test_the_suggested_fix_for_a_job_in_a_get_request_works(route):
    def serve(enqueue):
        def view(request, payment):
            enqueue(payment)
            return HttpResponse()

        return route(once(view), "<payment>")(method="get", key=None, url=f"/{uuid4().hex}")

    def enqueue(payment):
        restock.later(payment)

    once = landed.once(key=lambda payment: payment)
    with transaction.atomic():
        with pytest.raises(ConfigurationError, match="Move the write into a function"):
            serve(enqueue)
        assert serve(once(enqueue)).status_code == 200
        transaction.set_rollback(True)


def test_a_durable_atomic_block_in_an_idempotent_view_raises_before_it_runs(route):
    with pytest.raises(RuntimeError, match="durable"):
        route(landed.once(transaction.atomic(durable=True)(add)))()
    assert names() == []


def test_an_undecorated_view_can_read_the_idempotency_key_and_reject_a_missing_one(route, settings):
    def view(request):
        raise Rejected("seen", key=landed.idempotency_key(request).value)

    settings.MIDDLEWARE = [*settings.MIDDLEWARE, "landed.django.RejectedMiddleware"]
    send = route(view)
    assert send(key="a").json()["key"] == "a"
    assert send({"idempotency_key": "b"}, key=None).json()["key"] == "b"
    assert send(key=None).json()["code"] == "idempotency_key_invalid"
