"""The edges of a view's transaction: access checks on a retry, code around the handler, and the session."""

import asyncio
import logging
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress
from functools import partial
from uuid import uuid4

import pytest
from asgiref.sync import async_to_sync
from cases_views import ANN, RowForm, add, names, route, summary  # noqa: F401
from django.contrib import messages
from django.contrib.auth.decorators import user_passes_test
from django.contrib.auth.mixins import UserPassesTestMixin
from django.core.exceptions import BadRequest, PermissionDenied
from django.db import IntegrityError, OperationalError, connection, connections, transaction
from django.http import Http404, HttpResponse
from django.shortcuts import redirect
from django.template.response import TemplateResponse
from django.test import AsyncClient, Client
from django.utils.decorators import method_decorator
from django.views import View
from rest_framework.decorators import api_view, authentication_classes
from rest_framework.exceptions import AuthenticationFailed
from rest_framework.views import APIView
from store import access
from store.effects import landed
from store.models import Row

from landed import ConfigurationError, Rejected
from landed.django.rejections import rejection_response

# ruff: noqa: F811
pytestmark = pytest.mark.usefixtures("committed")
FIRST, REPLAYED = (201, "false"), (201, "true")
BOB = {"X-Session": "bob", "X-Token": "bob"}


class Add(View):
    def post(self, request):
        return add(request)


def on_dispatch(kind, **options):
    return method_decorator(landed.once(**options), name="dispatch")(type("Page", (kind,), {}))


def checking(respond):
    """A view whose ``dispatch`` calls ``respond`` once a row exists."""

    class Checking(Add):
        def dispatch(self, request):
            return respond(request) if names() else super().dispatch(request)

    return Checking


def fail(error):
    raise error


@pytest.fixture
def sessions(settings):
    settings.MIDDLEWARE = [
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.messages.middleware.MessageMiddleware",
        *settings.MIDDLEWARE,
    ]


# --- Who receives a stored response ---------------------------------------------------------------


class Mixed(UserPassesTestMixin, Add):
    def test_func(self):
        return not access.denied


class Redirecting(Mixed):
    def handle_no_permission(self):
        return redirect("/upgrade")


def in_dispatch(self, request):
    return redirect("/upgrade") if access.denied else View.dispatch(self, request)


allowed = partial(user_passes_test, lambda _user: not access.denied)


def custom(view):
    return lambda request: redirect("/upgrade") if access.denied else view(request)


def inheriting(decorator):
    return on_dispatch(method_decorator(decorator, name="dispatch")(type("Base", (Add,), {})))


@pytest.mark.parametrize(
    "view",
    [
        on_dispatch(Mixed).as_view(),
        allowed()(on_dispatch(Add).as_view()),
        custom(on_dispatch(Add).as_view()),
        custom(landed.once(add)),
        inheriting(allowed()).as_view(),
        inheriting(allowed(login_url="/staff", redirect_field_name="to")).as_view(),
        inheriting(allowed(redirect_field_name=None)).as_view(),
        on_dispatch(Redirecting).as_view(),
        type("Page", (Add,), {"post": landed.once(Add.post), "dispatch": in_dispatch}).as_view(),
    ],
)
def test_a_revoked_user_gets_no_stored_response(route, view):
    send = route(view)
    assert summary(send(), send()) == [FIRST, REPLAYED]
    access.denied.add("permission")
    assert summary(send())[0] in ((302, None), (403, None))


@pytest.mark.parametrize(
    "respond",
    [
        lambda _request: redirect("/basket"),
        lambda _request: HttpResponse(status=409),
        lambda _request: fail(Http404()),
        lambda _request: fail(Rejected("closed")),
        lambda _request: fail(access.OwnError(302)),
    ],
)
def test_a_retry_by_the_same_caller_gets_its_response_despite_a_failed_precondition(route, respond):
    send = route(on_dispatch(checking(respond)).as_view())
    assert summary(send(), send()) == [FIRST, REPLAYED]
    others = [send(headers=BOB), send(headers={}), send({"a": 1}), send(key="2"), send(key=None)]
    assert len({each.status_code for each in others}) == 1
    assert others[0].status_code in (302, 404, 409)


@pytest.mark.parametrize("options", [{"caller": "anonymous"}, {"key": lambda request: "7"}])
def test_a_retry_that_dispatch_rejects_gets_no_stored_response_if_another_user_could_send_it(
    route, options
):
    view = on_dispatch(checking(lambda _request: fail(Http404())), name=uuid4().hex, **options)
    send = route(view.as_view())
    assert summary(send(), send()) == [FIRST, (404, None)]


@pytest.mark.parametrize("error", [KeyError, Row.DoesNotExist])
@pytest.mark.parametrize("caller", [{}, {"caller": "anonymous"}])
def test_a_lookup_error_in_dispatch_yields_the_stored_response_only_to_an_authenticated_retry(
    route, caller, error
):
    send = route(on_dispatch(checking(lambda _request: fail(error())), **caller).as_view())
    assert summary(send()) == [FIRST]
    with pytest.raises(error) if caller else nullcontext():
        assert summary(send()) == [REPLAYED]
    for other in ({"headers": BOB}, {"key": "2"}, {"key": None}):
        with pytest.raises(error):
            send(**other)


def test_a_retry_that_a_drf_permission_check_denies_with_404_gets_no_stored_response(route):
    class Hiding(APIView, Add):
        def check_permissions(self, request):
            assert not access.denied or fail(Http404())

    send = route(on_dispatch(Hiding).as_view())
    assert summary(send(), send()) == [FIRST, REPLAYED]
    access.denied.add("permission")
    assert summary(send()) == [(404, None)]


def test_a_retry_that_get_object_denies_gets_403_instead_of_the_stored_response(route):
    class Guarded(View):
        def get_object(self):
            return fail(Rejected("suspended", status=403)) if access.denied else True

        @landed.once
        def post(self, request):
            return self.get_object() and add(request)

    send = route(Guarded.as_view())
    assert summary(send(), send()) == [FIRST, REPLAYED]
    access.denied.add("permission")
    assert summary(send()) == [(403, None)]


class MissingError(access.OwnError, LookupError):
    """An error for missing state, which middleware converts."""


class ForbiddenError(PermissionDenied, LookupError):
    pass


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (MissingError(403), (403, None)),
        (ForbiddenError(), (403, None)),
        (MissingError(404), REPLAYED),
        (MissingError(503), REPLAYED),
    ],
)
@pytest.mark.parametrize("base", [View, APIView])
def test_a_retry_whose_get_object_raises_gets_the_stored_response_unless_the_error_means_403(
    route, base, error, expected
):
    class Guarded(base):
        def get_object(self):
            return fail(error) if names() else True

        @landed.once
        def post(self, request):
            return self.get_object() and add(request)

    send = route(Guarded.as_view())
    assert summary(send(), send()) == [FIRST, expected]


@pytest.mark.parametrize("name", ["post", "dispatch"])
def test_a_retry_that_drfs_exception_handler_denies_gets_403_instead_of_the_stored_response(
    route, name
):
    class Guarded(APIView):
        def get_object(self):
            return fail(Row.DoesNotExist()) if access.denied else True

        def handle_exception(self, _error):
            return HttpResponse(status=403)

        def check_permissions(self, _request): ...

        def post(self, request):
            return self.get_object() and add(request)

    send = route(method_decorator(landed.once, name=name)(Guarded).as_view())
    assert summary(send(), send()) == [FIRST, REPLAYED]
    access.denied.add("membership")
    assert summary(send()) == [(403, None)]


def test_a_retry_rechecks_object_permissions_even_if_get_object_needs_state_that_the_view_sets(
    route,
):
    class Guarded(APIView):
        def get_object(self):
            self.check_object_permissions(self.request, self.row)

        @landed.once
        def post(self, request):
            self.row = Row.objects.create(name="order", owner="ann")
            self.get_object()
            return add(request)

    send = route(Guarded.as_view())
    assert summary(send(), send()) == [FIRST, REPLAYED]
    Row.objects.update(owner="bob")
    assert summary(send()) == [(403, None)]


def test_a_retry_gets_no_stored_response_if_handle_no_permission_crashes(route):
    class Crashing(Mixed):
        def handle_no_permission(self):
            return redirect(self.request.headers["Referer"])

    send = route(on_dispatch(Crashing).as_view())
    assert summary(send(), send()) == [FIRST, REPLAYED]
    access.denied.add("permission")
    with pytest.raises(KeyError):
        send()


def test_an_unauthenticated_retry_of_a_delete_gets_no_stored_response_if_get_object_crashes(route):
    class Remove(View):
        def get_object(self):
            return self.request.user.id.upper()

        @landed.once(caller="anonymous")
        def delete(self, request):
            return self.get_object() and add(request)

    route(Remove.as_view())
    send, key = partial(Client().delete, "/rows"), {"Idempotency-Key": uuid4().hex}
    assert summary(send(headers=BOB | key), send(headers=BOB | key)) == [FIRST, REPLAYED]
    with pytest.raises(AttributeError):
        send(headers=key)


def test_a_retry_gets_the_stored_response_instead_of_a_middleware_redirect_under_atomic_requests(
    route, monkeypatch
):
    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    send = route(on_dispatch(checking(lambda _request: fail(access.OwnError(302)))).as_view())
    assert summary(send(), send(), send(key="2")) == [FIRST, REPLAYED, (302, None)]


# --- Code around the handler ----------------------------------------------------------------------


@pytest.mark.usefixtures("sessions")
@pytest.mark.parametrize("caught", [Exception, BaseException])
def test_a_retry_runs_dispatch_only_up_to_the_view_method_and_discards_its_writes(route, caught):
    class Around(Add):
        def dispatch(self, request):
            ran.append("before")
            add(request)
            transaction.on_commit(lambda: ran.append("committed"))
            request.session["runs"] = len(ran)
            messages.info(request, "Hello")
            try:
                response = super().dispatch(request)
            except caught:
                return HttpResponse("Sorry")
            ran.append("after")
            return response

    ran, send = [], route(on_dispatch(Around).as_view())
    assert summary(send(), retry := send()) == [FIRST, REPLAYED]
    assert (ran, len(names()), [*retry.cookies]) == (
        ["before", "after", "committed", "before"],
        2,
        [],
    )


def test_a_retry_does_not_repeat_the_writes_of_a_dispatch_that_skips_the_view_method(route):
    class Skipping(Add):
        def dispatch(self, request):
            return add(request)

    send = route(on_dispatch(Skipping).as_view())
    assert (summary(send(), send()), send(key=None).status_code) == ([FIRST, REPLAYED], 400)
    assert len(names()) == 1


@pytest.mark.parametrize("has_id", [False, True])
@pytest.mark.parametrize("is_derived", [False, True])
@pytest.mark.parametrize("caller", [{}, {"caller": "anonymous"}])
def test_a_retry_does_not_repeat_the_write_of_a_dispatch_that_writes_and_redirects(
    route, caller, is_derived, has_id
):
    class Express(Add):
        def dispatch(self, request):
            row = Row.objects.create(name=uuid4().hex)
            return redirect(f"/done/{row.name * has_id}")

    options = {**caller, **({"key": lambda: 1} if is_derived else {})}
    send = route(on_dispatch(Express, name=uuid4().hex, **options).as_view())
    first = send()
    if has_id and is_derived:
        with pytest.raises(ConfigurationError, match="Move that work into the handler"):
            send()
    elif has_id and caller:
        assert send().json()["code"] == "idempotency_key_reused"
    else:
        assert (retry := send()).url == first.url
        assert summary(retry) == [(302, "true")]
    assert (first.status_code, len(names())) == (302, 1)


def test_another_user_with_the_owners_key_does_not_receive_the_owners_redirect(route):
    class Owned(View):
        def dispatch(self, request):
            Row.objects.create(name=uuid4().hex)
            return super().dispatch(request) if request.user.id == "ann" else redirect("/")

        def post(self, request):
            return redirect("/secret")

    send = route(on_dispatch(Owned, caller="shop").as_view())
    assert (send().url, send(headers=BOB).status_code, len(names())) == ("/secret", 422, 1)


def test_a_denial_that_writes_an_audit_row_does_not_use_up_the_owners_derived_idempotency_key(
    route,
):
    class Owned(Add):
        def dispatch(self, request):
            if request.user.id != "ann":
                Row.objects.create(name=f"denied {len(names())}")
                return redirect("/")
            return super().dispatch(request)

    send = route(on_dispatch(Owned, key=lambda: 1, caller="shop", name=uuid4().hex).as_view())
    sent = [send(headers=BOB), send(), send(headers=BOB)]
    assert (summary(*sent), len(names())) == ([(302, "false"), FIRST, (302, "true")], 2)


@pytest.mark.parametrize("name", ["post", "dispatch"])
def test_drf_authentication_runs_outside_the_transaction_of_an_idempotent_view(route, name):
    class Counting(access.Token):
        def authenticate(self, request):
            assert not connection.in_atomic_block
            add(request)
            return super().authenticate(request)

    @method_decorator(landed.once, name=name)
    class Redeem(APIView):
        authentication_classes = (Counting,)

        def initial(self, request):
            assert request.user.id == "ann"
            super().initial(request)

        def post(self, request):
            add(request)
            raise Rejected("wrong_code")

    send = route(Redeem.as_view())
    assert (summary(send(), send()), len(names())) == ([(409, "false"), (409, "true")], 2)


def test_failed_authentication_attempts_are_recorded_on_every_retry(route):
    class Counting:
        def authenticate(self, request):
            add(request)
            raise AuthenticationFailed

        def authenticate_header(self, request):
            return "Token"

    send = route(api_view(["POST"])(authentication_classes([Counting])(landed.once(add))))
    assert summary(send(), send()) == [(401, None)] * 2
    send = route(landed.once(lambda request: add(request) and fail(PermissionDenied())))
    assert summary(send(), send(key=uuid4().hex)) == [(403, "false")] * 2
    assert len(names()) == 4


@pytest.mark.parametrize("error", [Http404(), Rejected("closed")])
def test_a_raised_client_error_rolls_back_the_whole_atomic_request_and_is_replayed_to_a_retry(
    route, error
):
    view = landed.once(lambda request: fail(error))
    connection.settings_dict["ATOMIC_REQUESTS"] = True
    send = route(lambda request: add(request) and view(request))
    assert (send()["Idempotent-Replayed"], names()) == ("false", [])
    assert send()["Idempotent-Replayed"] == "true"


def test_a_view_method_that_only_calls_an_idempotent_one_is_idempotent_without_a_decorator(route):
    class Alias(View):
        @landed.once
        def post(self, request):
            return add(request)

        def put(self, request):
            return self.post(request)

    put = partial(route(Alias.as_view()), method="put")
    assert summary(put(), put()) == [FIRST, REPLAYED]


# --- The session and the page ---------------------------------------------------------------------


@pytest.fixture
def browser(settings, sessions):
    """A client with a basket in its database session."""
    client = Client(headers={**ANN, "Idempotency-Key": uuid4().hex})
    session = client.session
    session["basket"] = "tea"
    session.save()
    return client


def test_changes_to_the_django_session_commit_together_with_the_stored_response(route, browser):
    @landed.once
    def checkout(request):
        request.session["order"] = request.session.pop("basket")
        return redirect("/done")

    route(lambda request: checkout(request) and 1 / 0)
    with pytest.raises(ZeroDivisionError):  # the session middleware does not save after a 500
        browser.post("/rows")
    assert dict(browser.session) == {"order": "tea"}


@pytest.mark.parametrize("engine", ["db", "cached_db"])
@pytest.mark.parametrize("saves", ["always", "before", "after"])
@pytest.mark.parametrize("is_changed", [False, True])
def test_a_duplicate_request_does_not_overwrite_the_user_session_with_its_stale_copy(
    route, browser, settings, engine, saves, is_changed
):
    @landed.once
    def checkout(request):
        request.session["order"] = request.session.pop("basket")
        return redirect("/done")

    def overtaken(request):
        if request.session.get("basket") and not is_overtaking:
            is_overtaking.append(True)
            browser.post("/rows", {"note": "other"} if is_changed else {})
        request.session.modified |= saves == "before"
        response = checkout(request)
        request.session.modified |= saves == "after"
        return response

    settings.SESSION_ENGINE = f"django.contrib.sessions.backends.{engine}"
    settings.SESSION_SAVE_EVERY_REQUEST, is_overtaking = saves == "always", []
    route(overtaken)
    assert summary(browser.post("/rows")) == [(422, None) if is_changed else (302, "true")]
    assert dict(browser.session) == {"order": "tea"}


@pytest.mark.parametrize("is_atomic", [False, True])
def test_a_retry_does_not_repeat_a_session_change_if_middleware_turned_an_error_into_a_redirect(
    route, browser, monkeypatch, is_atomic
):
    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", is_atomic)

    @landed.once
    def add_tea(request):
        request.session["basket"] += " tea"
        raise access.OwnError(302)

    route(add_tea)
    assert summary(browser.post("/rows"), browser.post("/rows")) == [(302, "false"), (302, "true")]
    assert dict(browser.session) == {"basket": "tea tea"}


def test_a_view_that_rotates_the_session_key_and_then_rejects_keeps_the_old_session(route, browser):
    route(landed.once(lambda request: request.session.cycle_key() or fail(Rejected("sold_out"))))
    assert (browser.post("/rows").status_code, dict(browser.session)) == (409, {"basket": "tea"})


def test_a_retry_saves_a_session_that_was_rotated_before_the_idempotent_view_ran(route, browser):
    view = landed.once(add)

    def with_login(request):
        request.session.cycle_key()
        request.session["logins"] = request.session.get("logins", 0) + 1
        return view(request)

    route(with_login)
    assert summary(browser.post("/rows"), browser.post("/rows")) == [FIRST, REPLAYED]
    assert dict(browser.session) == {"basket": "tea", "logins": 2}


@pytest.mark.parametrize("is_async", [False, True])
def test_template_response_middleware_is_applied_once_to_first_replayed_and_get_responses(
    route, is_async
):
    view = landed.once(lambda request: TemplateResponse(request, "form.html", {}))
    route(lambda request: view(request) if request.method == "POST" else view.__wrapped__(request))
    client, headers = (
        AsyncClient() if is_async else Client(),
        {**ANN, "Idempotency-Key": uuid4().hex},
    )
    for method in (client.post, client.post, client.get):
        page = (async_to_sync(method) if is_async else method)("/rows", headers=headers)
        assert (page["X-Prepared"], "Sale today" in page.text) == ("x", True)


@pytest.mark.parametrize(
    "error",
    [Http404(), BadRequest(), Rejected("not_payable", status=409), KeyError(), AttributeError()],
)
def test_a_retry_gets_the_stored_response_although_the_first_request_made_get_object_fail(
    route, error
):
    class Pay(View):
        def get_object(self):
            return fail(error) if names() else None

        @landed.once
        def post(self, request):
            return self.get_object() or add(request)

    send = route(Pay.as_view())
    assert summary(send(), send()) == [FIRST, REPLAYED]


def test_a_redirect_from_dispatch_is_returned_even_if_the_caller_cannot_be_determined(route):
    page = on_dispatch(checking(lambda _: redirect("/join")), caller=lambda r: r.GET["account"])
    Row.objects.create(name="tea")
    assert summary(route(page.as_view())()) == [(302, None)]


def test_a_replayed_page_has_the_same_csp_nonce_in_its_body_and_its_header(route):
    view = landed.once(lambda request: HttpResponse(request._csp_nonce))

    def with_policy(request):  # as Django 6 and django-csp do
        request._csp_nonce = uuid4().hex
        response = view(request)
        response["Content-Security-Policy"] = request._csp_nonce
        return response

    send = route(with_policy)
    assert [each["Content-Security-Policy"] == each.text for each in (send(), send())] == [True] * 2


# --- What is stored -------------------------------------------------------------------------------


@pytest.mark.parametrize("in_form", [False, True])
def test_a_late_duplicate_of_a_rejected_request_does_not_succeed(route, in_form):
    funds = []
    send = route(landed.once(lambda request: add(request) if funds else HttpResponse(status=402)))
    form, options = ({"idempotency_key": uuid4().hex}, {"key": None}) if in_form else ({}, {})
    assert summary(send(form, **options)) == [(402, "false")]
    funds.append(1)
    assert summary(send(form, **options)) == [(402, "true")]
    assert send({**form, "card": 2}, **options).status_code == (201 if in_form else 422)


def test_a_429_rejection_is_not_stored_so_a_retry_runs_the_view_again(route):
    errors = [Rejected("slow_down", status=429)]
    send = route(landed.once(lambda request: fail(errors.pop()) if errors else add(request)))
    assert [send().status_code for _ in range(2)] == [429, 201]


def test_a_form_can_be_resubmitted_corrected_although_the_view_locks_a_row(route):
    @landed.once(key=lambda: "cart", name=uuid4().hex)
    def view(request):
        list(Row.objects.select_for_update())
        return add(request) if RowForm(request.POST).is_valid() else HttpResponse("Required")

    Row.objects.create(name="locked")
    send = route(view)
    sent = [send({"name": name}).status_code for name in ("", "a", "a", "b", "")]
    assert (sent, len(names())) == ([200, 201, 201, 422, 422], 2)


def test_resubmitting_a_successful_form_with_other_values_gets_422_even_if_it_wrote_nothing(route):
    send = partial(route(landed.once(lambda request: HttpResponse("Sent"))), key=None)
    key = uuid4().hex
    assert [send({"idempotency_key": key, "n": n}).status_code for n in "12"] == [200, 422]


def test_a_retryable_409_is_not_stored_if_the_view_only_took_an_advisory_lock(route):
    @landed.once
    def view(request):
        connection.cursor().execute("SELECT pg_try_advisory_xact_lock(7)")
        return HttpResponse(status=next(statuses), headers={"Retry-After": "1"})

    if connection.vendor != "postgresql":
        pytest.skip("SQLite has no advisory locks")
    statuses, send = iter([409, 201]), route(view)
    assert [send().status_code for _ in range(2)] == [409, 201]


@pytest.mark.parametrize("is_raised", [False, True])
def test_a_view_that_catches_an_integrity_error_can_respond_with_403_or_409(
    route, settings, is_raised
):
    @landed.once
    def view(request):
        with suppress(IntegrityError):
            Row.objects.create(name="taken")
        return fail(PermissionDenied()) if is_raised else HttpResponse(status=409)

    Row.objects.create(name="taken")
    send = route(view)
    settings.ROOT_URLCONF.handler403 = lambda _request, exception: HttpResponse(names(), status=403)
    assert [send().status_code for _ in range(2)] == [403 if is_raised else 409] * 2


def test_a_rejected_form_submission_gets_the_response_of_a_concurrent_duplicate_that_succeeded(
    route, monkeypatch
):
    """The rejection's rollback unlocks the key, and the second click succeeds in that moment."""

    def overtake(request, rejection):
        with ThreadPoolExecutor(1) as pool:
            sent.append(pool.submit(send, form, key=None).result())
            pool.submit(connections.close_all).result()
        return rejection_response(request, rejection)

    if connection.vendor != "postgresql":
        pytest.skip("SQLite's new block has the write lock already")
    errors, form, sent = [Rejected("declined", status=402)], {"idempotency_key": uuid4().hex}, []
    send = route(landed.once(lambda request: fail(errors.pop()) if errors else add(request)))
    monkeypatch.setattr(landed._key_store.queue, "lock", lambda *_, **__: nullcontext())
    monkeypatch.setattr("landed.django.responses.rejection_response", overtake)
    sent += [send(form, key=None), send(form, key=None)]
    assert summary(*sent) == [FIRST, REPLAYED, REPLAYED]


@pytest.mark.parametrize("is_view", [False, True])
def test_a_database_error_in_an_on_commit_hook_propagates_and_the_writes_stay_committed(
    route, is_view
):
    def place():
        Row.objects.create(name="tea")
        transaction.on_commit(partial(fail, OperationalError("database is locked")))

    view = landed.once(key="optional")(lambda request: place() or HttpResponse())
    direct = partial(landed.run_sync, place, key=uuid4().hex)
    with pytest.raises(OperationalError):
        route(view)(key=None) if is_view else direct()
    assert names() == ["tea"]


def test_an_idempotent_form_valid_in_a_mixin_does_not_make_a_view_without_post_accept_one(route):
    class Saving:
        @landed.once
        def form_valid(self, form): ...

    assert route(type("Page", (Saving, View), {}).as_view())().status_code == 405


def test_a_dispatch_that_calls_post_without_the_request_raises_a_configuration_error(route):
    class Bare(Add):
        def dispatch(self, _request):
            return self.post()

    with pytest.raises(ConfigurationError, match=r"Write self.post\(request\)"):
        route(on_dispatch(Bare).as_view())()


def test_a_row_that_a_logging_handler_writes_for_a_server_error_is_not_rolled_back(route):
    handler, logger = logging.Handler(), logging.getLogger("django.request")
    handler.emit = lambda _record: Row.objects.create(name="logged")
    logger.addHandler(handler)
    try:
        with pytest.raises(ZeroDivisionError):
            route(landed.once(lambda request: add(request) and 1 / 0))()
    finally:
        logger.removeHandler(handler)
    assert names() == ["logged"]


# --- Async views and isolation --------------------------------------------------------------------


def test_concurrent_async_requests_on_one_thread_do_not_share_a_transaction(route):
    class Slow(View):
        async def post(self, request):
            await Row.objects.acreate(name=request.headers["Idempotency-Key"])
            await asyncio.sleep(0.05)
            return HttpResponse(status=500 if request.GET else 201)

    async def main():
        return await asyncio.gather(
            *(
                AsyncClient().post(url, headers={**ANN, "Idempotency-Key": key})
                for url, key in (("/rows", good), ("/rows?fail=1", bad), ("/rows", good))
            )
        )

    good, bad = uuid4().hex, uuid4().hex
    route(on_dispatch(Slow).as_view())
    assert sorted(summary(*async_to_sync(main)())) == [FIRST, REPLAYED, (500, "false")]
    assert names() == [good]


@pytest.mark.parametrize("has_one_key", [False, True])
def test_only_one_of_two_conflicting_requests_commits_in_a_serializable_view(route, has_one_key):
    if connection.vendor != "postgresql":
        pytest.skip("SQLite is always serializable")

    class Book(View):
        def dispatch(self, request):
            self.is_free = not names()
            barrier.wait(60)
            return super().dispatch(request)

        def post(self, request):
            return add(request) if self.is_free else HttpResponse(status=409)

    def duplicate(key):
        try:
            return send(key=key).status_code
        finally:
            connection.close()

    barrier, key = threading.Barrier(2), uuid4().hex
    send = route(on_dispatch(Book, isolation="serializable").as_view())
    with ThreadPoolExecutor(2) as pool:
        statuses = sorted(pool.map(duplicate, [key, key if has_one_key else uuid4().hex]))
    assert (statuses, len(names())) == ([201, 201 if has_one_key else 503], 1)


@pytest.mark.django_db
def test_a_view_with_the_isolation_option_works_inside_a_django_test_transaction(route):
    send = route(landed.once(isolation="serializable")(add))
    assert summary(send(), send()) == [FIRST, REPLAYED]
