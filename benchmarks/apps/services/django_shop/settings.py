import os

from benchmarks.apps.common import DATABASE_URL
from psycopg.conninfo import conninfo_to_dict

LIBRARY_APPS = {
    "Landed": ["landed.django"],
    "Celery": [],
    "django-tasks": ["django_tasks_db"],
}
INSTALLED_APPS = [*LIBRARY_APPS[os.environ["BENCH_LIBRARY"]], __package__]
SECRET_KEY = "only for the benchmarks"
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
if "django_tasks_db" in INSTALLED_APPS:
    TASKS = {"default": {"BACKEND": "django_tasks_db.DatabaseBackend"}}
elif os.environ.get("BENCH_TASK_BACKEND"):
    options = {
        "landed": f"{__package__}.with_landed.landed",
        "atomic": bool(os.environ.get("BENCH_ATOMIC")),
    }
    TASKS = {"default": {"BACKEND": "landed.django.backend.Backend", "OPTIONS": options}}

database = conninfo_to_dict(DATABASE_URL)
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": database["dbname"],
        "USER": database["user"],
        "HOST": database["host"],
        "CONN_MAX_AGE": None,  # by default, django-tasks reconnects for every task
    }
}
