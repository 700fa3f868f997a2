"""A Django shop that refunds orders which were paid after they expired. See docs/frameworks/django.md.

export LANDED_DEV=1  # runs without Stripe's secrets
python manage.py migrate && python manage.py createsuperuser
python manage.py runserver  # incidents are at /admin/landed/incident/
python manage.py landed worker
python manage.py test
"""

import os

from django.core.management import execute_from_command_line

if __name__ == "__main__":
    os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
    execute_from_command_line()
