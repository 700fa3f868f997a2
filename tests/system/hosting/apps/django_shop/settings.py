import os
import sys

from sqlalchemy import make_url

_url = make_url(os.environ["SHOP_DATABASE_URL"])
if _url.drivername.endswith("+psycopg2"):
    sys.modules["psycopg"] = None  # Django prefers it wherever it is installed

if _url.get_backend_name() == "sqlite":
    _database = {
        "ENGINE": "django.db.backends.sqlite3",
        "NAME": _url.database,
        "OPTIONS": {"transaction_mode": "IMMEDIATE", "timeout": int(_url.query["timeout"])},
    }
else:
    _database = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": _url.database,
        "USER": _url.username,
        "HOST": _url.host or _url.query["host"],
        "PORT": _url.port or _url.query["port"],
        "DISABLE_SERVER_SIDE_CURSORS": "SHOP_IS_BEHIND_POOLER" in os.environ,
    }

DATABASES = {"default": _database}
SECRET_KEY = "not a secret"
ALLOWED_HOSTS = ["shop"]
ROOT_URLCONF = "tests.system.hosting.apps.django_shop.urls"
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
INSTALLED_APPS = [
    "django.contrib.admin",
    "django.contrib.auth",
    "django.contrib.contenttypes",
    "landed.django",
    "tests.system.hosting.apps.django_shop",
]
MIDDLEWARE = [
    "landed.django.AsgiMiddleware" if "SHOP_IS_ASGI" in os.environ else "landed.django.Middleware",
    "tests.system.hosting.apps.django_shop.middleware.log_in_as_staff",
]
# The dashboard's API needs none of the admin's templates, sessions and messages.
SILENCED_SYSTEM_CHECKS = [f"admin.E{number}" for number in range(402, 411)]
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"]},
}
