"""The test project. ``DRIVER`` is memory, sqlite, psycopg or psycopg2, and ``DATABASE`` a path or name."""

import os
import sys

DRIVER, NAME = os.environ["DRIVER"], os.environ["DATABASE"]
if DRIVER == "psycopg2":
    sys.modules["psycopg"] = None  # Django would prefer it
sys.modules["fastapi"] = sys.modules["uvicorn"] = None  # the django extra installs neither

SQLITE = {
    "ENGINE": "django.db.backends.sqlite3",
    "OPTIONS": {"transaction_mode": "IMMEDIATE", "init_command": "PRAGMA journal_mode = WAL"},
}
if DRIVER.startswith("psycopg"):
    MAIN = {"ENGINE": "django.db.backends.postgresql", "NAME": NAME, "TEST": {"NAME": NAME}}
    MAIN |= {"HOST": os.environ["PGHOST"], "USER": os.environ["PGUSER"]}
    if os.environ.get("POOL"):
        MAIN["OPTIONS"] = {"pool": {"min_size": 1, "max_size": 4}, "server_side_binding": True}
else:
    MAIN = {**SQLITE, "NAME": NAME, "TEST": {} if DRIVER == "memory" else {"NAME": NAME}}
DATABASES = {
    "default": {**MAIN, "ATOMIC_REQUESTS": True},
    "other": {**SQLITE, "NAME": os.environ["SCRATCH"] + "/other.sqlite"},
}
DATABASES["other"]["TEST"] = {"NAME": DATABASES["other"]["NAME"]}

SECRET_KEY = "tests"
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "trials.urls"
STATIC_URL = "/static/"
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
INSTALLED_APPS = [
    *(f"django.contrib.{app}" for app in ("admin", "auth", "contenttypes", "sessions", "messages")),
    "landed.django",
    "trials",
]
MIDDLEWARE = [
    "landed.django.Middleware",
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.auth.middleware.LoginRequiredMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
]
CONTEXT_PROCESSORS = [
    "django.template.context_processors.request",
    "django.contrib.auth.context_processors.auth",
    "django.contrib.messages.context_processors.messages",
]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "APP_DIRS": True,
        "OPTIONS": {"context_processors": CONTEXT_PROCESSORS},
    }
]
