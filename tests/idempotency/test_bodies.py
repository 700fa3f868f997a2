"""Request bodies that are cut off, hidden, compressed or large, at webhooks and at routes with a key.

With ``DJANGO_DATABASE`` set, the tests run on Django. ``tests/django/test_idempotent_views.py`` does that.
``make test-hosting`` sends such bodies to real servers.
"""

import errno
import gc
import gzip
import io
import json
import os
import random
import tempfile
import tracemalloc
import uuid
from contextlib import ExitStack
from functools import partial

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st
from sqlalchemy import make_url

from landed.db.schema.namespace import use_main_schema
from landed.idempotency.records import erase_expired
from tests.idempotency import body_sites, sites
from tests.idempotency.body_sites import digest
from tests.support.sqlite import wal_url

MIB = 1024 * 1024
DJANGO_DATABASE = os.environ.get("DJANGO_DATABASE")
KINDS = {"flask": body_sites.FlaskBodySite, "fastapi": body_sites.FastApiBodySite}
if DJANGO_DATABASE:
    KINDS = {"django": body_sites.DjangoBodySite, "django_asgi": body_sites.AsgiDjangoBodySite}
on_wsgi = pytest.mark.parametrize("new_site", [next(iter(KINDS))], indirect=True)
JSON = {"content-type": "application/json"}
CHUNKED = {"content-length": None, "transfer-encoding": "chunked"}
EVENT = json.dumps({"text": "x" * 5000}).encode()


@pytest.fixture(params=KINDS)
def new_site(request, tmp_path):
    url = make_url(DJANGO_DATABASE or wal_url(tmp_path / "shop.db"))
    if DJANGO_DATABASE:
        from django.conf import settings

        if not settings.configured:
            sites.configure_django(url)
    with ExitStack() as stack:
        yield partial(KINDS[request.param], url, stack)


@pytest.fixture
def site(new_site):
    return new_site()


def encode_form(*parts, boundary="b" * 32):
    """Return the body and the headers of a form. A part is a name and its content."""
    body = b""
    for name, content in parts:
        file = '; filename="a.jpg"' if name == "photo" else ""
        head = f'--{boundary}\r\nContent-Disposition: form-data; name="{name}"{file}\r\n\r\n'
        body += head.encode() + content + b"\r\n"
    headers = {"content-type": f"multipart/form-data; boundary={boundary}"}
    return body + f"--{boundary}--\r\n".encode(), headers


# --- Webhooks


def test_a_webhook_that_is_cut_off_is_rejected_and_counted_and_its_redelivery_is_accepted(site):
    cuts = [(0, "closed"), (2000, "closed"), (2000, "reset"), (2000, "garbage")]
    statuses = [site.send("/landed/sms", EVENT, size=size, end=end).status for size, end in cuts]
    assert site.send("/landed/sms", EVENT).status == 200
    assert site.verified == [EVENT]
    if type(site) is not body_sites.AsgiDjangoBodySite:  # Django drops such a request by itself
        assert (statuses, site.count_rejections()) == ([400] * 4, {"incomplete_body": 4})


@on_wsgi
def test_a_webhook_is_checked_after_a_middleware_has_read_it(site):
    headers = {"before": "read"}
    assert site.send("/landed/sms", EVENT, headers, size=2000).status == 400
    assert site.send("/landed/sms", EVENT, headers).status == 200
    assert site.verified == [EVENT]


@on_wsgi
@pytest.mark.parametrize(
    ("headers", "environ"),
    [
        (CHUNKED, {"wsgi.input_terminated": None}),
        ({"content-length": None}, {"wsgi.input_terminated": None, "SERVER_PROTOCOL": "HTTP/2"}),
    ],
    ids=["chunked at uWSGI", "HTTP/2"],
)
def test_a_webhook_whose_body_the_server_hides_is_rejected_with_the_remedy(
    site, caplog, headers, environ
):
    response = site.send("/landed/sms", EVENT, headers, environ=environ)
    assert (response.status, response.bytes_read, site.verified) == (400, 0, [])
    assert "a proxy that buffers" in json.loads(response.body)["detail"]
    if not DJANGO_DATABASE:  # there, the tests share one application, which logs this only once
        assert "a proxy that buffers" in caplog.text
    assert site.count_rejections() == {"hidden_body": 1}


@on_wsgi
def test_a_webhook_whose_form_a_middleware_has_consumed_is_not_stored_empty(site):
    body, headers = encode_form(("text", b"Hello"))
    assert site.send("/landed/sms", body, headers | {"before": "parse"}).status == 400
    assert site.verified == []


@pytest.mark.parametrize("body", [b"", EVENT], ids=["empty", "event"])
def test_a_chunked_webhook_is_read_whole_unless_django_would_need_the_servers_stream(site, body):
    response = site.send("/landed/sms", body, CHUNKED)
    if type(site) is body_sites.DjangoBodySite:
        assert (response.status, response.bytes_read, site.verified) == (400, 0, [])
    else:
        assert (response.status, site.verified) == (200, [body])


@on_wsgi
@pytest.mark.parametrize("end", ["reset", "garbage"])
def test_broken_chunks_are_a_400_and_log_no_error(site, caplog, end):
    for path in ("/landed/sms", "/landed/api/pauses")[: 1 if DJANGO_DATABASE else 2]:
        assert site.send(path, EVENT, CHUNKED, end=end).status == 400
    assert [each for each in caplog.records if each.levelname == "ERROR"] == []


def test_a_chunked_webhook_is_not_read_beyond_its_limit(site):
    response = site.send("/landed/sms", bytes(3 * MIB), CHUNKED)
    assert (response.status in (400, 413), site.verified) == (True, [])
    assert response.bytes_read < 2 * MIB or type(site) is body_sites.AsgiDjangoBodySite


@on_wsgi
def test_an_applications_own_route_cannot_store_a_hidden_body_as_an_empty_one(site):
    receive = site.landed.intake.sources["sms"].receive_sync
    announcements = (
        {"Transfer-Encoding": "chunked"},
        {"Content-Length": "5"},
        {"Content-Length": "0"},
    )
    assert [receive(headers, b"").status_code for headers in announcements] == [400, 400, 200]
    assert (site.verified, site.count_rejections()) == ([b""], {"hidden_body": 2})


@pytest.mark.parametrize("length", ["0", None])
def test_a_webhook_may_consist_of_headers_only(site, length):
    assert site.send("/landed/sms", b"", {"content-length": length}).status == 200


@on_wsgi
@pytest.mark.parametrize(
    "before", ["gunzip", "inflate", "rewrite", "bypass"] if DJANGO_DATABASE else ["gunzip"]
)
def test_a_middleware_may_supply_a_body_that_is_shorter_than_its_declared_length(site, before):
    body, headers = b"[1]" + b" " * (before == "rewrite"), {"before": before}
    if before in ("gunzip", "inflate"):
        body, headers["content-encoding"] = gzip.compress(body), "gzip"
    for path in ("/landed/sms", "/raw"):
        if before != "bypass":
            assert site.send(path, body, headers, size=len(body) - 1).status == 400
        response = site.send(path, body, headers)
        assert response.status == 200
    assert (site.verified, response.body) == ([b"[1]"], digest([b"[1]"]))


@on_wsgi
@pytest.mark.parametrize(("encoding", "server"), [("UTF-8", None), ("gzip", "tests/1.0")])
def test_an_encoding_that_no_middleware_decodes_does_not_excuse_a_short_body(
    site, encoding, server
):
    headers, environ = (
        {"content-encoding": encoding},
        {"SERVER_SOFTWARE": server},
    )
    assert (
        site.send("/landed/sms", EVENT, headers, size=len(EVENT) - 1, environ=environ).status == 400
    )


# --- Routes with a key

BODIES = {
    "json": lambda size: (json.dumps("x" * size).encode(), JSON),
    "form": lambda size: encode_form(("title", b"Cat"), ("photo", random.randbytes(size))),
    "urlencoded": lambda size: (
        b"text=" + b"x" * min(size, 100_000),
        {"content-type": "application/x-www-form-urlencoded"},
    ),
}


# Werkzeug's parser does not close the file of a form that is cut off.
@pytest.mark.slow_after_first
@pytest.mark.filterwarnings("ignore:[Uu]nclosed file:ResourceWarning")
@pytest.mark.parametrize("kind", BODIES)
@pytest.mark.parametrize("size", [5000, 3 * MIB])
def test_a_request_that_is_cut_off_does_not_start_or_use_its_key(site, kind, size):
    body, headers = BODIES[kind](size)
    routes = [("/run", None), ("/deny", None)]
    if kind == "form":
        routes.append(("/form", None))
    if not site.is_asgi:
        routes += [("/deny", "read"), ("/deny", "parse")]
    for number, (path, before) in enumerate(routes):
        send = partial(
            site.send, path, body, headers | {"before": before, "idempotency-key": f"k{number}"}
        )
        cuts = [(0, "closed"), (len(body) // 2, "closed"), (len(body) - 1, "closed")]
        # If the application's own read fails, the response is the application's.
        cuts += [(len(body) // 2, "reset")] * (before is None)
        statuses = {send(size=size, end=end).status for size, end in cuts}
        assert statuses == {None if type(site) is body_sites.AsgiDjangoBodySite else 400}
        assert site.starts == number
        assert send().status in (200, 403)
        assert site.starts == number + 1
    gc.collect()


@pytest.mark.slow_after_first
@pytest.mark.parametrize("size", [0, 500_000, MIB, MIB + 1, 3 * MIB, 17 * MIB])
def test_a_route_reads_the_whole_body_that_landed_has_read_first(site, size):
    body = random.randbytes(size)
    assert site.send("/raw", body, chunk_bytes=300_001).body == digest([body])
    assert site.send("/raw", body, {"idempotency-key": "2", "before": "keep"}).body == digest(
        [body]
    )
    assert site.send("/raw", body, {"idempotency-key": "3", "before": "pump"}).body == digest(
        [body]
    )
    if not site.is_asgi:
        assert site.send("/lazy", body, {"idempotency-key": "lazy"}).body == digest([body])


FILLER = random.Random(0).randbytes(MIB - 300)
_TRICKY = [b"", b"\0", b"\r\n", b"-", b"--", b"--q", b"x" * 400, b"x" * 70_000]
_TAILS = st.lists(st.lists(st.sampled_from(_TRICKY), max_size=3).map(b"".join), max_size=3)
_BOUNDARIES = st.text("qr", min_size=1, max_size=69).map("q{}".format)
_AS_NUL = b'\r\n\0\r\nContent-Disposition: form-data; name="field"\r\n\r\n'


@pytest.mark.slow
@settings(max_examples=25, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(
    tails=_TAILS.flatmap(lambda tail: st.tuples(st.just(tail), st.just(tail) | _TAILS)),
    boundaries=st.tuples(_BOUNDARIES, _BOUNDARIES),
    chunk_sizes=st.tuples(*[st.integers(10_000, 2 * MIB)] * 2),
    # The first MiB, and a chunk, can end anywhere in a boundary.
    padding=st.integers(0, 300),
)
@example(([b"a", b"b"], [b"a" + _AS_NUL + b"b"]), ("qq", "qq"), (MIB, MIB), 0)
@example(([b"ab", b""], [b"a", b"b"]), ("qq", "qq"), (MIB, MIB), 0)
def test_an_upload_is_replayed_if_and_only_if_it_has_the_same_parts(
    site, tails, boundaries, chunk_sizes, padding
):
    key, statuses = {"idempotency-key": uuid.uuid4().hex}, []
    starts = site.starts
    for tail, boundary, chunk_bytes in zip(tails, boundaries, chunk_sizes, strict=True):
        parts = [("photo", FILLER + bytes(padding)), ("text", bytes(400))]
        parts += [("field", each.replace(b"--q", b"--q!")) for each in tail]
        body, headers = encode_form(*parts, boundary=boundary)
        statuses.append(site.send("/deny", body, headers | key, chunk_bytes=chunk_bytes).status)
    assert statuses == [403, 403 if tails[0] == tails[1] else 422]
    assert site.starts == starts + 1


@pytest.mark.slow_after_first
@pytest.mark.parametrize("before", [None, "read"])
@pytest.mark.parametrize("kind", ["json", "x-www-form-urlencoded"], ids=["json", "curl's default"])
def test_a_large_body_whose_end_has_changed_is_a_different_request(site, before, kind):
    headers = {"content-type": f"application/{kind}", "before": before}
    statuses = [
        site.send("/raw", bytes(2 * MIB) + end, headers).status for end in (b"a", b"a", b"b")
    ]
    assert (statuses, site.starts) == ([200, 200, 422], 1)


@on_wsgi
@pytest.mark.parametrize("is_token_first", [True, False])
def test_an_upload_with_a_refreshed_csrf_token_is_a_retry(site, is_token_first):
    field = "csrfmiddlewaretoken" if DJANGO_DATABASE else "csrf_token"
    for token in (b"one", b"another"):
        parts = [("photo", bytes(2 * MIB)), (field, token)]
        response = site.send("/form", *encode_form(*parts[:: -1 if is_token_first else 1]))
        assert (response.status, response.body, site.starts) == (200, b"[2097152]", 1)


@on_wsgi
def test_a_large_urlencoded_form_with_a_refreshed_token_at_its_end_is_a_retry(site):
    field = b"csrfmiddlewaretoken" if DJANGO_DATABASE else b"csrf_token"
    for token in (b"one", b"two"):
        body = b"image=%b&%b=%b" % (b"x" * 2 * MIB, field, token)
        response = site.send("/deny", body, {"content-type": "application/x-www-form-urlencoded"})
        assert (response.status, site.starts) == (403, 1)


STORED_BY_0_5 = {
    ("form", 1000): "11f1d3b7dd697abe830160bd19b72398997dd936d1cc61639d0af4359da7c7ee",
    ("form", 1048576): "0b47ed622dee65da3cce5def9440fd2985d49220258cb945e5724d9100c17af3",
    ("form", 2097152): "cfcce2bba9bee5de0223fbd73bce7b61ac5c040959cc12fb0f9b9bf0ee7ceccc",
    ("json", 1000): "59b705c63df03212c8e52006f9880a8cba3dcc027f4896a64ddc11c1bfea3496",
    ("json", 1048576): "c7583e0e83d9eeb0622e9a1cace994cb981f09bcaea66af94e6f1f5ac5d2f518",
    ("json", 2097152): "89f8e019f80e1801d063b0a90b6e9bc756405c13f80ac042db42bf1d79e49fd7",
}
"""The column ``fingerprint`` that 0.5.0 stored for the requests of the next test."""
STORED_BY_0_6 = "f61c480c6bd820c9934973795d8196c10d0a166beb2ecafb8518f8de7071b7b7"
"""The same column of 0.6.0, for 17 MiB of zeros."""


@pytest.mark.slow_after_first
@pytest.mark.parametrize("kind", ["json", "form"])
@pytest.mark.parametrize("size", [1000, MIB, 2 * MIB])
def test_a_retry_is_recognized_if_the_previous_release_stored_its_key(site, kind, size):
    overhead = len(encode_form(("photo", b""))[0])
    body, headers = encode_form(("photo", bytes(size - overhead)))
    headers = headers if kind == "form" else JSON
    site.send("/raw", body, headers)
    with site.engine.begin() as conn:
        stored = conn.exec_driver_sql(
            "SELECT fingerprint FROM landed_idempotency_keys"
        ).scalar_one()
        old = bytes.fromhex(STORED_BY_0_5[kind, size])
        conn.exec_driver_sql("UPDATE landed_idempotency_keys SET fingerprint = ?", (old,))
    assert (stored == old) is (size <= MIB)  # a rollback recognizes these too
    assert site.send("/raw", body, headers).body == digest([body])
    assert (site.send("/raw", b"!" + body[1:], headers).status, site.starts) == (422, 1)


def test_a_body_above_the_applications_limit_is_not_awaited(new_site):
    if isinstance(new_site(), body_sites.FastApiBodySite):
        pytest.importorskip("starlette.middleware.body_limit")
    site = new_site(limit=2 * MIB)
    response = site.send("/raw", bytes(10 * MIB))
    assert response.status == (400 if DJANGO_DATABASE else 413)
    assert response.bytes_read < 3 * MIB or type(site) is body_sites.AsgiDjangoBodySite


@pytest.mark.slow_after_first
@pytest.mark.parametrize("headers", [{}, CHUNKED], ids=["17 MiB", "chunked"])
def test_a_route_starts_before_the_end_of_a_larger_or_undeclared_upload(site, headers):
    body, content_type = encode_form(("photo", bytes((3 if headers else 17) * MIB)))
    response = site.send("/deny", body, content_type | headers)
    assert response.status == 403
    assert response.bytes_read <= MIB or type(site) is body_sites.AsgiDjangoBodySite


def test_a_route_that_has_started_does_not_start_again_after_its_upload_was_cut_off(site):
    body = bytes(17 * MIB)
    site.send("/deny", body, size=2 * MIB, end="reset")
    assert (site.send("/deny", body).status, site.starts) == (403, 1)


# --- Bodies that Landed does not wait for


def skip_chunked(site, headers):
    if headers and type(site) is body_sites.DjangoBodySite:
        pytest.skip("Django does not read a chunked body under WSGI")


@pytest.mark.slow_after_first
@pytest.mark.parametrize("path", ["/raw", "/inside"])
@pytest.mark.parametrize(("size", "headers"), [(17 * MIB, {}), (MIB, CHUNKED), (4 * MIB, CHUNKED)])
def test_all_that_a_route_has_read_is_compared_with_its_retry(site, path, size, headers):
    skip_chunked(site, headers)
    body = random.randbytes(size - 1) + b"a"
    for chunk_bytes in 64 * 1024, 300_001:
        assert site.send(path, body, headers, chunk_bytes=chunk_bytes).body == digest([body])
    others = [body[:-1] + b"b", body + b"a", body + bytes(MIB), body[:-1]]
    assert [site.send(path, other, headers).status for other in others] == [422] * 4
    use_main_schema(site.engine.dialect)
    with site.engine.begin() as conn:
        erase_expired(conn, -(10**6), rows_max=1)
    assert (site.send(path, others[0], headers).status, site.starts) == (422, 1)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("path", ["/raw", "/inside"])
@pytest.mark.parametrize("end", ["closed", "reset"])
def test_the_whole_retry_of_an_upload_that_was_cut_off_reaches_the_route(site, path, end):
    body = random.randbytes(17 * MIB)
    assert site.send(path, body, size=2 * MIB, end=end).status != 200
    assert site.send(path, body).body == digest([body])
    starts = site.starts
    assert site.send(path, body, size=2 * MIB, end=end).status in (400, None)
    assert (site.send(path, body).body, site.starts) == (digest([body]), starts)


def test_a_route_that_has_written_does_not_start_again_after_its_upload_was_cut_off(site):
    if type(site) is body_sites.AsgiDjangoBodySite:
        pytest.skip("Django drops such a request before its view starts")
    body, site.is_writing = bytes(17 * MIB), True
    site.send("/raw", body, size=2 * MIB)
    assert (site.send("/raw", body).status, site.starts) == (500, 1)


def test_a_route_that_reads_a_part_of_its_body_is_compared_by_that_part(site):
    body = bytes(17 * MIB)
    changed = body[: 4 * MIB] + b"!" + body[4 * MIB + 1 :]
    sent = [
        site.send("/head", each, chunk_bytes=size)
        for each, size in ((body, 300_001), (body, 70_000), (changed, MIB))
    ]
    assert ([each.status for each in sent], site.starts) == ([200, 200, 422], 1)


@pytest.mark.slow_after_first
def test_a_route_reads_its_whole_body_after_run_has_replayed(site):
    body = random.randbytes(17 * MIB)
    for chunk_bytes in 900_000, 64 * 1024:
        assert site.send("/after", body, chunk_bytes=chunk_bytes).body == digest([body])
    assert site.starts == 1


@pytest.mark.slow_after_first
def test_a_form_above_16_mib_is_compared_without_its_boundary(site):
    statuses = [
        site.send(
            "/form", *encode_form(("photo", bytes(17 * MIB) + end), boundary=letter * 32)
        ).status
        for end, letter in ((b"a", "q"), (b"a", "r"), (b"b", "q"))
    ]
    assert (statuses, site.starts) == ([200, 200, 422], 1)


@on_wsgi
def test_a_large_urlencoded_form_with_a_token_is_compared_to_its_end(site):
    field = b"csrfmiddlewaretoken" if DJANGO_DATABASE else b"csrf_token"
    body = b"%b=one&image=%b" % (field, b"x" * 2 * MIB)
    headers = {"content-type": "application/x-www-form-urlencoded"}
    assert [site.send("/deny", body + end, headers).status for end in (b"a", b"b")] == [403, 422]


def test_an_upload_that_an_earlier_release_stored_without_a_mark_is_replayed(site):
    body = bytes(17 * MIB)
    site.send("/raw", body)
    with site.engine.begin() as conn:
        conn.exec_driver_sql(
            "UPDATE landed_idempotency_keys SET fingerprint = ?", (bytes.fromhex(STORED_BY_0_6),)
        )
    assert (site.send("/raw", body).body, site.starts) == (digest([body]), 1)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("path", ["/raw", "/inside"])
def test_a_large_upload_and_its_retry_need_little_memory(site, path):
    body = bytes(40 * MIB)
    site.send(path, b"", {"idempotency-key": "first"})  # imports, and creates the tables
    tracemalloc.start()
    try:
        assert [site.send(path, body).status for _ in range(2)] == [200, 200]
        assert tracemalloc.get_traced_memory()[1] < 10 * MIB
    finally:
        tracemalloc.stop()


if DJANGO_DATABASE:

    @on_wsgi
    def test_an_upload_handler_that_stops_the_parser_still_leads_to_the_views_response(site):
        body, headers = encode_form(("photo", bytes(5 * MIB)))
        response = site.send("/deny", body, headers | {"before": "stop"})
        assert (response.status, response.bytes_read < MIB) == (403, True)


@on_wsgi
def test_a_compressed_upload_is_not_inflated_without_a_bound(site):
    body = gzip.compress(b"".join(random.randbytes(10_000) + bytes(MIB) for _ in range(60)), 1)
    response = site.send("/deny", body, {"before": "gunzip", "content-encoding": "gzip"})
    assert (response.status, response.bytes_read < len(body) / 2) == (403, True)


def test_an_uploads_temporary_file_is_closed_when_its_request_ends(site, monkeypatch):
    files, create = [], tempfile.TemporaryFile

    def create_recorded(*arguments, **options):
        files.append(create(*arguments, **options))
        return files[-1]

    monkeypatch.setattr(tempfile, "TemporaryFile", create_recorded)
    body, headers = encode_form(("photo", bytes(4 * MIB)))
    send = partial(site.send, "/deny", body)
    assert send(headers | {"idempotency-key": "not a key\n"}).status == 400
    assert len(files) == (type(site) is body_sites.AsgiDjangoBodySite)  # Django's own
    statuses = [send(headers).status, send(headers).status, site.send("/run", body).status]
    send(headers, size=3 * MIB)
    assert statuses == [403, 403, 422]
    assert len(files) >= 4
    assert all(file.closed for file in files)


class FullDisk(io.BytesIO):
    def write(self, data):
        if (room := MIB + 1 - self.tell()) <= 0:
            raise OSError(errno.ENOSPC, "No space left on device")
        return super().write(data[:room])


@on_wsgi
@pytest.mark.parametrize("disk", ["missing", "full"])
def test_an_upload_needs_no_writable_disk(site, monkeypatch, tmp_path, disk):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "missing"))
    if disk == "full":
        monkeypatch.setattr(tempfile, "TemporaryFile", lambda **_: FullDisk())
    body = random.randbytes(4 * MIB)
    assert site.send("/raw", body).body == digest([body])


@pytest.mark.slow
@pytest.mark.parametrize("chunk_bytes", [64 * 1024, 16 * MIB])
def test_an_upload_of_16_mib_adds_at_most_4_mib_of_memory(site, chunk_bytes):
    parts = ("csrf_token", b"token"), ("photo", random.randbytes(16 * MIB - 1000))
    body, headers = encode_form(*parts)
    site.send("/raw", b"", {"idempotency-key": "first"})  # imports, and creates the tables
    peaks = []
    for path, key in ("/plain", None), ("/raw", "k"):
        gc.collect()
        tracemalloc.start()
        try:
            # Without a key, Flask records only a form.
            sent = headers | {"idempotency-key": key} if key else {"idempotency-key": None}
            assert site.send(path, body, sent, chunk_bytes=chunk_bytes).body == digest([body])
            peaks.append(tracemalloc.get_traced_memory()[1])
        finally:
            tracemalloc.stop()
    assert peaks[1] - peaks[0] <= 4 * MIB
