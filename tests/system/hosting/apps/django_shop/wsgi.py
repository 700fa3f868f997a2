from django.core.wsgi import get_wsgi_application
from django.db import connection

from tests.system.hosting.apps import common

app = get_wsgi_application()

if common.ENQUEUES_AT_STARTUP:
    from tests.system.hosting.apps.django_shop.effects import cards, landed, pack, store

    pack.later(common.STARTUP_NUMBER)
    common.write_at_startup(landed, store, cards)
    connection.close()  # as Django advises before a fork
