"""The FastAPI shop behind Mangum, with a WSGI application in the place of AWS Lambda.

Under gunicorn's sync workers, each process handles one event at a time, and its event loop stands still
in between. Mangum runs the lifespan for every event.
"""

import base64
from http import HTTPStatus

from mangum import Mangum
from werkzeug import Request

from tests.system.hosting.apps import fastapi_shop

handler = Mangum(fastapi_shop.app)


def app(environ, start_response):
    request = Request(environ)
    try:
        content = request.get_data()
    except OSError:
        content = None
    if content is None or len(content) < (request.content_length or 0):
        start_response("400 Bad Request", [])  # Lambda is invoked only with a whole request
        return []
    http = {"method": request.method, "path": request.path, "sourceIp": "127.0.0.1"}
    event = {
        "version": "2.0",
        "rawQueryString": request.query_string.decode(),
        "headers": {name.lower(): value for name, value in request.headers},
        "requestContext": {"http": http},
        "body": base64.b64encode(content).decode(),
        "isBase64Encoded": True,
    }
    response = handler(event, None)
    status = HTTPStatus(response["statusCode"])
    start_response(f"{status.value} {status.phrase}", list(response["headers"].items()))
    body = response["body"]
    return [base64.b64decode(body) if response["isBase64Encoded"] else body.encode()]
