"""Forms, uploads, decorator order, object permissions and costs of ``@landed.once`` on Django views."""

import asyncio
import hashlib
import re
import threading
import tracemalloc
from contextlib import suppress
from functools import partial
from io import BytesIO
from uuid import uuid4

import ninja
import pytest
from asgiref.sync import async_to_sync
from django import forms
from django.contrib.auth.decorators import login_required, permission_required
from django.contrib.sessions.models import Session as SessionRow
from django.core.files.uploadedfile import SimpleUploadedFile
from django.core.handlers.asgi import ASGIHandler
from django.db import IntegrityError, connection, connections, transaction
from django.http import Http404, HttpResponse, JsonResponse, StreamingHttpResponse
from django.shortcuts import redirect, render
from django.test import AsyncClient, Client, RequestFactory
from django.urls import path
from django.utils import timezone
from django.utils.decorators import method_decorator
from django.views import View, generic
from ninja.decorators import decorate_view
from ninja.testing import TestClient
from rest_framework import generics, parsers, serializers, viewsets
from rest_framework.decorators import api_view, parser_classes
from rest_framework.response import Response
from rest_framework.views import APIView
from sqlalchemy import Engine, create_engine, event, text
from sqlalchemy.orm import Session
from store import access
from store.effects import landed, restock
from store.models import Row

from landed import ConfigurationError, Landed, Rejected

pytestmark = pytest.mark.usefixtures("committed")
ANN = {"X-Session": "ann", "X-Token": "ann"}


@pytest.fixture
def route(settings):
    """A function that serves a view, and returns a function that sends it requests with one key."""

    def serve(view, pattern="rows"):
        settings.ROOT_URLCONF = type("Urls", (), {"urlpatterns": [path(pattern, view)]})
        key = uuid4().hex

        def send(data=None, *, url="/rows", method="post", key=key, headers=ANN, **options):
            headers = {**headers, **({"Idempotency-Key": key} if key else {})}
            return getattr(Client(), method)(url, data, headers=headers, **options)

        return send

    return serve


def names(using="default"):
    return sorted(Row.objects.using(using).values_list("name", flat=True))


def summary(*responses):
    return [(each.status_code, each.get("Idempotent-Replayed")) for each in responses]


def add(request):
    return JsonResponse({"id": Row.objects.create(name=uuid4().hex).id}, status=201)


class RowForm(forms.ModelForm):
    class Meta:
        model, fields = Row, ("name",)


class RowSerializer(serializers.ModelSerializer):
    class Meta:
        model, fields = Row, ("name",)


# --- Keys and callers ---------------------------------------------------------------------------


def test_a_view_does_not_run_for_a_reused_key_a_missing_key_or_an_unauthenticated_caller(route):
    send = route(landed.once(add))
    assert summary(send({"a": 1})) == [(201, "false")]
    rejected = [send({"a": 2}), send(key=None), send(headers={}), send({"a": 1}, url="/rows?x")]
    assert [each.json()["code"] for each in rejected] == [
        *("idempotency_key_reused", "idempotency_key_invalid"),
        *("unauthenticated", "idempotency_key_reused"),
    ]
    assert len(names()) == 1


@pytest.mark.parametrize("is_atomic", [False, True])
def test_a_view_that_raises_rejected_has_its_writes_rolled_back_and_its_response_replayed(
    route, is_atomic
):
    @landed.once
    def view(request):
        add(request)
        transaction.on_commit(partial(add, request))
        raise Rejected("sold_out", left=0)

    connection.settings_dict["ATOMIC_REQUESTS"] = is_atomic
    send = route(view)
    assert summary(send(), retry := send()) == [(409, "false"), (409, "true")]
    assert (retry.json()["left"], names()) == (0, [])


def test_an_idempotency_key_can_be_derived_from_form_fields_and_url_parameters(route):
    @method_decorator(landed.once(key=lambda request, cart: (cart, request.POST["n"])), name="post")
    class Pay(View):
        def post(self, request, *args, **kwargs):
            return add(request)

    send = partial(route(Pay.as_view(), "rows/<cart>"), key=None)
    sent = [send({"n": n}, url=f"/rows/{cart}") for cart, n in ("a1", "a1", "b1", "a2")]
    assert [replayed for _, replayed in summary(*sent)] == ["false", "true", "false", "false"]


def test_an_idempotent_view_may_have_annotations_that_are_undefined_at_runtime(route):
    @landed.once
    def view(request: "OnlyChecked") -> "AlsoChecked":  # noqa: F821
        return add(request)

    send = route(view)
    assert summary(send(), send()) == [(201, "false"), (201, "true")]


def test_a_django_view_accepts_a_sqlalchemy_session_argument(route, tmp_path):
    engine = create_engine(f"sqlite:///{tmp_path}/own.sqlite")

    own = Landed("own", engine, caller="anonymous")
    with engine.begin() as conn:
        conn.execute(text("create table credits (cents int)"))

    @own.once
    def view(request, db: Session):
        return JsonResponse({"number": db.scalar(text("select random()"))})

    @own.once(key=lambda request: request.path)
    def callback(request, db: Session):
        if "credit" in request.GET:
            db.execute(text("insert into credits values (5)"))
        return HttpResponse(str(db.scalar(text("select count(*) from credits"))))

    with pytest.raises(ConfigurationError, match="writes during a GET"):
        route(callback)({"credit": 1}, method="get")
    assert route(callback)(method="get").content == b"0"
    send = route(view)
    assert send().json() == send().json() != send(method="get", key=None).json()
    engine.dispose()


@pytest.mark.django_db
def test_an_async_view_works_with_the_async_client_in_a_test_case(route):
    @landed.once
    async def view(request):
        await Row.objects.acreate(name="tea")
        return HttpResponse(status=201)

    route(view)
    post, headers = async_to_sync(AsyncClient().post), {**ANN, "Idempotency-Key": "1"}
    sent = [post("/rows", {"a": 1}, "application/json", headers=headers) for _ in range(2)]
    assert (summary(*sent), names()) == ([(201, "false"), (201, "true")], ["tea"])


# --- Forms and uploads --------------------------------------------------------------------------


@landed.once
def form_function(request):
    form = RowForm(request.POST or None)
    if form.is_valid():
        form.save()
        return redirect("/done")
    return render(request, "form.html", {"form": form})


class FormView(generic.CreateView):
    form_class, template_name, success_url = RowForm, "form.html", "/done"


class FormHook(FormView):
    @landed.once
    def form_valid(self, form):
        return super().form_valid(form)


@method_decorator(landed.once, name="dispatch")
class FormDispatch(FormView): ...


@pytest.mark.parametrize("view", [form_function, FormHook.as_view(), FormDispatch.as_view()])
def test_an_invalid_form_can_be_corrected_under_the_same_key_and_a_double_submit_saves_once(
    route, view
):
    send = partial(route(view), key=None, headers={**ANN, "Accept": "text/html"})
    pages = [send(method="get").content.decode() for _ in range(2)]
    key, other = (re.search('name="idempotency_key" value="(.*?)"', page)[1] for page in pages)
    assert key != other

    invalid = send({"idempotency_key": key, "name": ""})
    assert b"is required" in invalid.content
    assert (b"Sale today" in invalid.content) == (view is not form_function)
    first, second = (send({"idempotency_key": key, "name": "tea"}) for _ in range(2))
    assert summary(first, second) == [(302, "false"), (302, "true")]
    assert second.url == "/done"

    changed, keyless = send({"idempotency_key": key, "name": "milk"}), send({"name": "milk"})
    assert (changed.status_code, b"already submitted" in changed.content) == (422, True)
    assert (keyless.status_code, b"{% idempotency_key %}" in keyless.content) == (400, True)
    assert names() == ["tea"]


def test_a_form_view_that_makes_no_database_write_still_runs_once_per_key(route):
    sent = []
    send = route(landed.once(lambda request: sent.append(1) or HttpResponse("Thank you")))
    form = {"idempotency_key": uuid4().hex}
    assert summary(send(form, key=None), send(form, key=None)) == [(200, "false"), (200, "true")]
    assert sent == [1]


def describe(file):
    Row.objects.create(name=uuid4().hex)
    return {"sha256": hashlib.sha256(file.read()).hexdigest()}


def ninja_upload():
    api = ninja.NinjaAPI(docs_url=None)

    @api.post("rows")
    @landed.once
    def view(request, file: ninja.File[ninja.UploadedFile]):
        return describe(file)

    return api.urls


@api_view(["POST"])
@parser_classes([parsers.MultiPartParser])
@landed.once
def rest_upload(request):
    return Response(describe(request.data["file"]))


@landed.once
def plain_upload(request):
    return JsonResponse(describe(request.FILES["file"]))


@pytest.mark.parametrize("view", [plain_upload, rest_upload, ninja_upload()])
@pytest.mark.parametrize("in_form", [False, True])
def test_a_key_reused_with_another_file_gets_422_even_above_djangos_body_size_limit(
    route, view, in_form
):
    send, content = route(view, "rows" if callable(view) else ""), b"x" * 3_000_000
    form, options = ({"idempotency_key": uuid4().hex}, {"key": None}) if in_form else ({}, {})
    first, retry, other = (
        send({**form, "file": SimpleUploadedFile("a.bin", each)}, **options)
        for each in (content, content, content[:-1] + b"y")
    )
    assert summary(first, retry, other) == [(200, "false"), (200, "true"), (422, None)]
    assert first.json() == retry.json() == {"sha256": hashlib.sha256(content).hexdigest()}


@pytest.mark.parametrize("content_type", ["application/octet-stream", "application/json"])
def test_an_idempotent_view_does_not_load_a_large_raw_request_body_into_memory(content_type):
    @landed.once
    def view(request):
        return JsonResponse({"size": sum(map(len, iter(partial(request.read, 65536), b"")))})

    size = 20_000_000
    stream = {
        "wsgi.input": BytesIO(b"1" * size),
        "CONTENT_LENGTH": size,
        "CONTENT_TYPE": content_type,
    }
    request = RequestFactory().generic(
        "PUT", "/", headers={"Idempotency-Key": uuid4().hex}, **stream
    )
    request.user = access.User("ann")
    tracemalloc.start()
    try:
        response, peak = view(request), tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert response.content == b'{"size": 20000000}'
    assert peak < size / 4


@pytest.mark.parametrize("is_read_before", [False, True])
def test_a_key_reused_with_another_raw_upload_to_a_drf_view_gets_422(route, is_read_before):
    class Upload(APIView):
        parser_classes = (parsers.FileUploadParser,)

        def check_permissions(self, request):
            assert not is_read_before or request.data

        @landed.once
        def put(self, request, filename):
            return Response(describe(request.data["file"]))

    put = partial(route(Upload.as_view(), "<filename>"), url="/a.bin", method="put")
    first, *others = (put(content) for content in (b"1", b"1", b"2"))
    assert summary(*others) == [(200, "true"), (422, None)]
    assert first.json() == {"sha256": hashlib.sha256(b"1").hexdigest()}


def test_a_key_reused_with_another_multipart_put_body_gets_422_although_django_does_not_parse_it():
    view, key = landed.once(add), {"Idempotency-Key": uuid4().hex}

    def put(body):
        request = RequestFactory().put("/", body, "multipart/form-data; boundary=b", headers=key)
        request.user = access.User("ann")
        assert (request.body, request.POST) == (body, {})  # as a middleware may
        return view(request)

    assert summary(put(b"1"), put(b"1"), put(b"2")) == [(201, "false"), (201, "true"), (422, None)]


# --- DRF and django-ninja -----------------------------------------------------------------------


class Rows(viewsets.ModelViewSet):
    queryset, serializer_class, lookup_field = Row.objects.all(), RowSerializer, "name"

    @landed.once
    def perform_create(self, serializer):
        serializer.save()

    @landed.once
    def update(self, request, *args, **kwargs):
        return super().update(request, *args, **kwargs)

    @landed.once
    def partial_update(self, request, *args, **kwargs):
        return super().partial_update(request, *args, **kwargs)

    @landed.once
    def perform_destroy(self, instance):
        instance.delete()


def test_the_retry_of_a_drf_create_gets_the_stored_response_without_being_validated_again(route):
    send = route(Rows.as_view({"post": "create"}))
    first, retry = send({"name": "tea"}), send({"name": "tea"})
    assert summary(first, retry) == [(201, "false"), (201, "true")]
    assert first.data == retry.data == {"name": "tea"}


def test_a_retry_checks_object_permissions_but_is_replayed_after_the_object_is_deleted(route):
    send = route(Rows.as_view({"patch": "partial_update", "delete": "destroy"}), "rows/<name>")
    patch = partial(send, {}, url="/rows/tea", method="patch", content_type="application/json")
    Row.objects.create(name="tea")
    assert summary(patch(), retry := patch()) == [(200, "false"), (200, "true")]
    assert "landed-checked-object" not in retry
    Row.objects.update(owner="bob")
    assert summary(patch()) == [(403, None)]
    Row.objects.update(owner="ann")
    delete = partial(send, url="/rows/tea", method="delete", key=uuid4().hex)
    assert summary(delete(), delete()) == [(204, "false"), (204, "true")]


def test_a_retry_repeats_an_explicit_check_of_object_permissions(route):
    class Like(APIView):
        @landed.once
        def post(self, request):
            self.check_object_permissions(request, Row.objects.get(name="tea"))
            return Response()

    Row.objects.create(name="tea")
    send = route(Like.as_view())
    assert summary(send(), send()) == [(200, "false"), (200, "true")]
    Row.objects.update(owner="bob")
    assert summary(send()) == [(403, None)]


def test_an_outer_decorator_that_edits_an_already_stored_response_causes_a_configuration_error(
    route,
):
    def filtered(view):
        def without_name(request):
            response = view(request)
            del response.data["name"]
            return response

        return without_name

    def view(request):
        return Response({"name": "secret", "id": add(request).content})

    send = route(api_view(["POST"])(filtered(landed.once(view))))
    for _ in range(2):
        with pytest.raises(ConfigurationError, match="above the decorator that makes"):
            send()
    send = route(api_view(["POST"])(landed.once(filtered(view))))
    assert [list(send().json()) for _ in range(2)] == [["id"], ["id"]]


def test_an_idempotent_perform_create_raises_if_an_undecorated_override_of_create_calls_it(route):
    class Bypass(Rows):
        def create(self, request):
            self.perform_create(None)

    with pytest.raises(ConfigurationError, match="outside of Rows"):
        route(Bypass.as_view({"post": "create"}))()


def test_an_idempotent_perform_create_raises_if_another_decorator_wraps_it(route):
    class Hidden(viewsets.ModelViewSet):
        serializer_class = RowSerializer

        @transaction.atomic
        @landed.once
        def perform_create(self, serializer):
            serializer.save()

    with pytest.raises(ConfigurationError, match="Another decorator hides"):
        route(Hidden.as_view({"post": "create"}))({"name": "tea"})


def test_a_caller_function_that_ignores_django_ninjas_authentication_raises_an_error(route):
    api = ninja.NinjaAPI(auth=lambda request: "token", docs_url=None)
    api.post("rows")(landed.once(caller=lambda request: request.user)(add))
    with pytest.raises(ConfigurationError, match="request: request"):
        route(api.urls, "")(headers={})


def test_a_retry_through_django_ninjas_test_client_gets_the_stored_response():
    api, key = ninja.NinjaAPI(docs_url=None), {"Idempotency-Key": uuid4().hex}
    api.post("rows")(landed.once(caller="anonymous")(lambda request: {"id": uuid4().hex}))
    first, retry = (TestClient(api).post("rows", json={"a": 1}, headers=key) for _ in range(2))
    assert first.json() == retry.json()


def ninja_operation():
    def view(request): ...

    return ninja.NinjaAPI().post("rows")(view)


@pytest.mark.parametrize(
    ("decorate", "fix"),
    [
        (lambda: landed.once(login_required(add)), "below @login_required"),
        (lambda: landed.once(permission_required("store.add_row")(add)), "below @login_required"),
        (lambda: landed.once(api_view(["POST"])(add)), "below @api_view"),
        (lambda: landed.once(FormView.as_view()), "method_decorator"),
        (lambda: landed.once(FormView), "cannot decorate the class"),
        (lambda: landed.once(ninja_operation()), "below @api.post"),
        (lambda: decorate_view(landed.once)(ninja_operation()), "without decorate_view"),
        (lambda: method_decorator(landed.once(key="never"), name="post")(FormView), "key= must be"),
    ],
)
def test_an_unsafe_decorator_order_fails_at_startup(decorate, fix):
    with pytest.raises(ConfigurationError, match=fix):
        decorate()


def test_a_view_that_returns_a_streaming_response_is_rolled_back(route):
    send = route(landed.once(lambda request: add(request) and StreamingHttpResponse([b"x"])))
    with pytest.raises(ConfigurationError, match="stream"):
        send()
    assert names() == []


# --- Code around a protected view ---------------------------------------------------------------


@pytest.mark.parametrize("decorate", [lambda once: once, method_decorator])
def test_once_options_on_a_view_method_override_those_on_its_class(route, decorate):
    @method_decorator(landed.once, name="dispatch")
    class Pay(View):
        @decorate(landed.once(key=lambda cart: cart))
        def post(self, request, cart):
            return add(request)

    send = partial(route(Pay.as_view(), "<cart>"), url=f"/{uuid4().hex}")
    assert summary(send(key="1"), send(key="2")) == [(201, "false"), (201, "true")]


@pytest.mark.parametrize(
    ("outer", "inner", "option"),
    [
        (landed.once, landed.once(key=lambda request: request.path), "key="),
        (landed.once(key="optional"), landed.once, "key="),
        (landed.once, landed.once(fence=lambda: ("a", 1)), "fence="),
        (landed.once, Landed("other", using="other", caller="anonymous").once, "Landed object"),
    ],
)
def test_nested_idempotent_views_with_conflicting_options_raise_a_configuration_error(
    route, outer, inner, option
):
    view = inner(add)
    with pytest.raises(ConfigurationError, match=f"its own {option}"):
        route(outer(lambda request: view(request)))()  # noqa: PLW0108
    assert names() == []


def test_calling_an_idempotent_view_twice_in_one_request_raises_unless_the_outer_is_idempotent(
    route,
):
    one = landed.once(add)

    def both(request):
        one(request)
        return one(request)

    with pytest.raises(ConfigurationError, match="view that makes both calls"):
        route(both)()
    send = route(landed.once(both))
    assert (summary(send(), send()), len(names())) == ([(201, "false"), (201, "true")], 3)


def test_an_idempotent_function_raises_if_it_has_neither_a_request_nor_a_derived_key(route):
    class Saving(RowSerializer):
        @landed.once
        def create(self, validated_data):
            return super().create(validated_data)

    with pytest.raises(ConfigurationError, match="does not receive the request"):
        route(generics.CreateAPIView.as_view(serializer_class=Saving))({"name": "tea"})

    def save(name):
        return Row.objects.create(name=name).pk

    with pytest.raises(ConfigurationError, match="Derive a key from its arguments"):
        landed.once(save)("milk")
    keyed = landed.once(key=lambda name: name)(save)
    assert (keyed("milk"), names()) == (keyed("milk"), ["milk"])


# --- Transactions -------------------------------------------------------------------------------


@pytest.mark.parametrize("is_atomic", [False, True])
def test_the_once_decorator_adds_three_sql_statements_and_a_retry_runs_two_besides_savepoints(
    route, is_atomic
):
    def view(request):
        Row.objects.exists()
        return add(request)

    def count(send):
        statements = []

        def record_django(execute, sql, *rest):
            statements.append(sql)
            return execute(sql, *rest)

        def record_landed(_conn, _cursor, sql, *_rest):
            statements.append(sql)

        event.listen(Engine, "before_cursor_execute", record_landed)
        with connection.execute_wrapper(record_django):
            assert send().status_code == 201
        event.remove(Engine, "before_cursor_execute", record_landed)
        return len([sql for sql in statements if not sql.startswith("BEGIN")])

    connection.settings_dict["ATOMIC_REQUESTS"] = is_atomic
    if connection.settings_dict["OPTIONS"].get("isolation_level"):
        pytest.skip("a snapshot needs a savepoint")
    plain, counts = count(route(view)), []
    for _ in range(2):  # every 64th request also erases expired responses
        send = route(landed.once(view))
        counts.append((count(send) - plain, count(send)))
    assert ((5, 5) if is_atomic else (3, 2)) in counts  # a savepoint, and the end of it


def test_a_job_enqueued_by_a_view_survives_a_caught_database_error_but_not_a_500_response(route):
    @landed.once
    def view(request):
        restock.later(request.POST["name"] + " 1")
        with suppress(IntegrityError), transaction.atomic():
            Row.objects.create(name="taken")
        restock.later(request.POST["name"] + " 2")
        return HttpResponse(status=int(request.POST["status"]))

    def count_jobs():
        schema = "landed." if connection.vendor == "postgresql" else ""
        with connection.cursor() as cursor:
            cursor.execute(f"select count(*) from {schema}landed_tasks")
            return cursor.fetchone()[0]

    Row.objects.create(name="taken")
    send, before = route(view), count_jobs()
    send({"name": "lost", "status": 500})
    assert count_jobs() == before
    sent = [send({"name": "kept", "status": 429}) for _ in range(2)]
    assert summary(*sent) == [(429, "false"), (429, "true")]
    assert count_jobs() == before + 2


def test_a_retry_gets_the_stored_response_after_an_on_commit_hook_raised(route):
    send = route(landed.once(lambda request: transaction.on_commit(lambda: 1 / 0) or add(request)))
    with pytest.raises(ZeroDivisionError):
        send()
    assert (summary(send()), len(names())) == ([(201, "true")], 1)


@pytest.mark.django_db
def test_an_idempotent_view_replays_and_rolls_back_inside_a_django_test_transaction(
    route, django_capture_on_commit_callbacks
):
    @landed.once
    def view(request):
        with transaction.atomic():
            transaction.on_commit(list)
            response = add(request)
        if "reject" in request.POST:
            raise Rejected("no")
        return response

    Row.objects.create(name="fixture")
    send = route(view)
    with django_capture_on_commit_callbacks() as hooks:
        sent = [send(), send(), *(send({"reject": 1}, key="2") for _ in range(2))]
    assert summary(*sent) == [(201, "false"), (201, "true"), (409, "false"), (409, "true")]
    assert (len(names()), len(hooks)) == (2, 1)


@pytest.mark.django_db(databases=["default", "other"])
def test_the_using_option_selects_the_database_and_other_writes_are_rejected(route):
    def view(request):
        Row.objects.using("other").create(name=uuid4().hex)
        return HttpResponse(status=next(statuses))

    statuses = iter([503, 201, 201])
    send = route(Landed("other", using="other", caller="anonymous").once(view))
    assert summary(send(), send(), send()) == [(503, "false"), (201, "false"), (201, "true")]
    with pytest.raises(ConfigurationError, match='using="other"'), transaction.atomic("other"):
        route(landed.once(view))()
    assert len(names("other")) == 1
    assert route(landed.once(landed.unprotected()(view)))().status_code == 201
    assert len(names("other")) == 2


@pytest.mark.django_db(databases=["default", "other"])
def test_a_view_that_writes_to_another_database_fails_even_if_it_catches_the_error(route):
    def view(request):
        with suppress(Exception):
            Row.objects.using("other").bulk_create([Row(name="lost")])
        return add(request)

    with pytest.raises(ConfigurationError, match="Nothing was saved"):
        route(landed.once(view))()
    assert names() == []


@pytest.mark.django_db(databases=["default", "other"])
def test_an_idempotent_view_may_write_django_sessions_to_another_database(route):
    def view(request):
        SessionRow.objects.using("other").create(pk="key", expire_date=timezone.now())
        return add(request)

    assert route(landed.once(view))().status_code == 201


def test_an_idempotency_key_can_be_derived_from_the_arguments_of_a_method_of_a_plain_class(route):
    class Step:
        shop = uuid4().hex

        @landed.once(key=lambda self, order: (self.shop, order))
        def post(self, request, cart, order):
            return add(request)

    orders = iter([1, 2, 1])
    send = route(lambda request: Step().post(request, "cart", next(orders)))
    assert summary(send(), send(), send()) == [(201, "false"), (201, "false"), (201, "true")]


def test_a_raised_404_also_rolls_back_the_atomic_request_on_another_database(route, monkeypatch):
    @landed.once
    def view(request):
        with landed.unprotected():
            Row.objects.using("other").create(name="tea")
        raise Http404

    monkeypatch.setitem(connections["other"].settings_dict, "ATOMIC_REQUESTS", True)
    assert (route(view)().status_code, names("other")) == (404, [])


@pytest.mark.parametrize("has_written", [False, True])
def test_a_deadlock_in_a_view_returns_503_and_a_retry_succeeds(route, has_written):
    @api_view(["POST"])
    @landed.once
    def view(request):
        if has_written:
            add(request)
        with connection.cursor() as cursor:
            cursor.execute(statements.pop())
        return Response()

    if connection.vendor != "postgresql":
        pytest.skip("SQLite has no deadlocks")
    statements = ["select 1", "do $$ begin raise deadlock_detected; end $$"]
    send = route(view)
    assert summary(send(), send()) == [(503, None), (200, "false")]
    assert len(names()) == has_written


def test_an_idempotent_function_outside_a_request_runs_once_for_each_key():
    @landed.once(key=lambda name: name)
    def ship(name: str) -> int:
        return Row.objects.create(name=name).id

    @landed.once(key=lambda name: name)
    async def ship_async(name: str) -> int:
        return (await Row.objects.acreate(name=name)).id

    assert ship("tea") == ship("tea") != ship("milk")
    assert async_to_sync(ship_async)("salt") == async_to_sync(ship_async)("salt")
    assert names() == ["milk", "salt", "tea"]


def test_a_disconnect_rolls_an_async_view_back_under_asgi(route):
    @landed.once
    async def view(request):
        await Row.objects.acreate(name="tea")
        if not has_written.is_set():
            has_written.set()
            await asyncio.Future()
        return HttpResponse(status=201)

    async def post(*, disconnects):
        messages, sent = [{"type": "http.request", "body": b"{}"}], []

        async def receive():
            if messages:
                return messages.pop()
            await (has_written.wait() if disconnects else asyncio.Future())
            return {"type": "http.disconnect"}

        async def send(message):
            sent.append(message.get("status"))

        headers = [(b"x-session", b"ann"), (b"idempotency-key", key)]
        scope = {"type": "http", "method": "POST", "path": "/rows", "headers": headers}
        await ASGIHandler()(scope, receive, send)
        return sent[:1]

    async def main():
        statuses.append(await post(disconnects=True))
        statuses.extend(await asyncio.gather(*(post(disconnects=False) for _ in range(3))))

    has_written, key, statuses = asyncio.Event(), uuid4().hex.encode(), []
    view.csrf_exempt = True
    route(view)
    thread = threading.Thread(target=asyncio.run, args=[main()])
    thread.start()
    thread.join()
    assert (statuses, names()) == ([[], [201], [201], [201]], ["tea"])
