"""A Django project whose one job runs on Landed, on Celery or on django-tasks."""
