import os
from importlib import import_module

import django
from django.core.management import call_command
from django.db import transaction

MODULES = {"Landed": "with_landed", "Celery": "with_celery", "django-tasks": "with_django_tasks"}


class Producer:
    def open(self) -> None:
        django.setup()
        api = (
            "django-tasks" if os.environ.get("BENCH_TASK_BACKEND") else os.environ["BENCH_LIBRARY"]
        )
        self.jobs = import_module(f"{__package__}.{MODULES[api]}")
        call_command("migrate", verbosity=0)

    def enqueue(self, first: int, count: int, kind: str) -> None:
        assert kind == "job"
        with transaction.atomic():
            self.jobs.enqueue(range(first, first + count))
