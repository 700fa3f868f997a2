"""Run four tasks three times each, of which the first fails after its write. Print the results."""

import json
import logging
import sys

import django
from celery import Celery
from django.conf import settings
from django.core.management import call_command
from django.db import models
from django_tasks import task
from sqlalchemy import create_engine, make_url, text
from sqlalchemy.orm import Session

from landed import Landed

url, table = make_url(sys.argv[1]), sys.argv[2]
database = {
    "ENGINE": f"django.db.backends.{url.get_backend_name().replace('sqlite', 'sqlite3')}",
    "NAME": url.database,
    "USER": url.username or "",
    "HOST": url.host or url.query.get("host", ""),
    "PORT": url.port or url.query.get("port", ""),
}
settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["landed.django"])
django.setup()
call_command("migrate", verbosity=0)
logging.disable()
orm = Landed("shop", caller="anonymous")
sessions = Landed("shop", create_engine(url), caller="anonymous")
celery, seen = Celery(), set()
celery.conf.task_always_eager = True


class Row(models.Model):
    what = models.TextField()

    class Meta:
        app_label, db_table = "shop", table


def fail_first(what):
    if what not in seen:
        seen.add(what)
        raise ZeroDivisionError
    return what


def insert(db, what):
    db.execute(text(f"INSERT INTO {table} (what) VALUES (:what)"), {"what": what})
    db.commit()
    return what


@celery.task(bind=True)
@orm.once(key=lambda what: what)
def celery_orm(self, what: str) -> str:
    return fail_first(Row.objects.create(what=what).what)


@celery.task
@sessions.once(key=lambda what: what)
def celery_session(db: Session, what: str) -> str:
    return fail_first(insert(db, what))


@task(takes_context=True)
@orm.once(key=lambda what: what)
def django_orm(context, what: str) -> str:
    return fail_first(Row.objects.create(what=what).what)


@task()
@sessions.once(key=lambda what: what)
def django_session(what: str, db: Session) -> str:
    return fail_first(insert(db, what))


def run(function, what):
    if hasattr(function, "delay"):
        result = function.delay(what)
        error = None if result.successful() else result.traceback
    else:
        result = function.enqueue(what)
        error = result.errors[0].traceback if result.errors else None
    if error is not None:
        return "failed" if "ZeroDivisionError" in error else error
    return result.result if hasattr(function, "delay") else result.return_value


functions = {
    "celery, orm": celery_orm,
    "celery, session": celery_session,
    "django, orm": django_orm,
    "django, session": django_session,
}
print(json.dumps({what: [run(f, what) for _ in range(3)] for what, f in functions.items()}))
