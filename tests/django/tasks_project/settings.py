"""A project with the task backends of docs/guides/django-tasks.md. ``DATABASE`` is its JSON settings."""

import json
import os

from tests.support.pages import Page

page = Page("docs/guides/django-tasks.md")
page.run_sync('"default": {')
page.run_sync('TASKS["once"]')
TASKS = page["TASKS"]
page.run_sync('TASKS["repeat"]')
TASKS["default"]["QUEUES"] = ["default", "pdf"]
TASKS["default"] |= json.loads(os.environ.get("BACKEND", "{}"))

DATABASES = {"default": json.loads(os.environ["DATABASE"])}
INSTALLED_APPS = ["landed.django", "shop"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
SECRET_KEY = "tests"
MIDDLEWARE = ["landed.django.Middleware"]
if os.environ.get("MEDIA_ROOT"):
    MEDIA_ROOT, STATIC_URL = os.environ["MEDIA_ROOT"], "/static/"
    INSTALLED_APPS += [f"django.contrib.{app}" for app in ("auth", "contenttypes", "postgres")]
    INSTALLED_APPS += ["taggit", "wagtail"]
    INSTALLED_APPS += [
        f"wagtail.{app}" for app in ("admin", "search", "documents", "images", "users")
    ]
