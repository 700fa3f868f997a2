"""``send_file`` under ``once`` is stored for a client that has left, also behind Flask-Compress."""

import io
import random
import zlib

import flask
import pytest
from flask_sqlalchemy import SQLAlchemy

from landed import Landed
from landed.flask import init_app
from tests.support.databases import on_sqlite

pytestmark = [pytest.mark.slow, on_sqlite]


@pytest.mark.parametrize("size", [300_000, 3_000_000])
def test_a_compressed_file_is_stored_for_a_client_that_has_left(app_db, size):
    compress = pytest.importorskip("flask_compress", reason="it is in the dependency group slow")
    app, content = flask.Flask("shop"), random.Random(0).randbytes(size)
    app.config.update(SQLALCHEMY_DATABASE_URI=app_db.url, COMPRESS_ALGORITHM_STREAMING="deflate")
    landed = Landed("tests", db := SQLAlchemy(app), caller="anonymous")
    compress.Compress(app)

    @app.post("/report")
    @landed.once
    def report():
        return flask.send_file(io.BytesIO(content), mimetype="application/json")

    def post(key: str):
        headers = {"Idempotency-Key": key, "Accept-Encoding": "deflate"}
        return app.test_client().post("/report", headers=headers)

    init_app(landed, app)
    with post("whole") as response:
        assert zlib.decompress(response.data) == content
    with post("left") as response:
        assert "Content-Length" not in response.headers
    with post("left") as retry:
        if size < 2**20:
            assert (retry.status_code, zlib.decompress(retry.data)) == (200, content)
        else:
            assert (retry.status_code, retry.json["code"]) == (409, "response_expired")
    landed.close_sync()
    with app.app_context():
        db.engine.dispose()
