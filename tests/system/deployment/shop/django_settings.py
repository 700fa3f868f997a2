"""The settings of the shop on Django."""

from common import CONNECT_ARGS, DATABASE_URL
from sqlalchemy import make_url

_url = make_url(DATABASE_URL)
SECRET_KEY = "not secret"
ALLOWED_HOSTS = ["127.0.0.1"]
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", "landed.django"]
MIDDLEWARE = ["landed.django.Middleware"]
ROOT_URLCONF = "on_django"
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": _url.host,
        "PORT": _url.port,
        "USER": _url.username,
        "NAME": _url.database,
        "OPTIONS": CONNECT_ARGS,
        "CONN_MAX_AGE": 60,
        "CONN_HEALTH_CHECKS": True,
        "DISABLE_SERVER_SIDE_CURSORS": True,
    }
}
