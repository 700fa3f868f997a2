"""The Flask shop for gevent with ``--preload``, where gunicorn itself would patch too late."""

from gevent import monkey

monkey.patch_all()

from tests.hosting.apps.flask_shop import app  # noqa: E402, F401
