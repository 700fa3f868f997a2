"""The test project. ../test_django_views.py sets the environment."""

import os
import sys

DRIVER, SCRATCH = os.environ["DRIVER"], os.environ["SCRATCH"]
if DRIVER == "psycopg2":
    sys.modules["psycopg"] = None  # Django would prefer it


def sqlite(name):
    path = f"{SCRATCH}/{name}.sqlite"
    options = {"transaction_mode": "IMMEDIATE", "init_command": "PRAGMA synchronous = OFF"}
    engine = "django.db.backends.sqlite3"
    return {"ENGINE": engine, "NAME": path, "TEST": {"NAME": path}, "OPTIONS": options}


def postgres(name):
    options = {
        "server_side_binding": {"server_side_binding": True},
        "repeatable_read": {"isolation_level": 3},
    }.get(DRIVER, {})
    engine = "django.db.backends.postgresql"
    return {"ENGINE": engine, "NAME": name, "TEST": {"NAME": name}, "OPTIONS": options}


DATABASES = {
    "default": sqlite("main") if DRIVER == "sqlite" else postgres(os.environ["DATABASE"]),
    "other": sqlite("other"),
}
SECRET_KEY = "tests"
ALLOWED_HOSTS = ["*"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
INSTALLED_APPS = ["django.contrib.auth", "django.contrib.contenttypes", "landed.django", "store"]
INSTALLED_APPS += ["django.contrib.sessions"]
MIDDLEWARE = ["django.middleware.csrf.CsrfViewMiddleware", "store.access.create_middleware"]
REST_FRAMEWORK = {
    "DEFAULT_AUTHENTICATION_CLASSES": ["store.access.Token"],
    "DEFAULT_PERMISSION_CLASSES": ["store.access.Permission"],
    "DEFAULT_THROTTLE_CLASSES": ["store.access.Throttle"],
}
FORM = "{% load landed %}<form>{% idempotency_key %}{{ form }}{{ banner }}</form>"
LOADER = ("django.template.loaders.locmem.Loader", {"form.html": FORM})
TEMPLATES = [
    {"BACKEND": "django.template.backends.django.DjangoTemplates", "OPTIONS": {"loaders": [LOADER]}}
]
