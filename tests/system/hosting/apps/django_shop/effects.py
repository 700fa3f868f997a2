from landed import Landed
from landed.aggregates import Store
from tests.system.hosting.apps import common
from tests.system.hosting.apps.django_shop.models import mark

landed = Landed("shop", caller="anonymous")
github = landed.webhooks(common.GITHUB)
sms = landed.webhooks(common.SMS)


@sms.on("sent", atomic=True)
def sent(event):
    mark(*common.describe_sms(event))


@github.on("push", atomic=True)
def pushed(event):
    mark("webhook", event.body["number"])


@landed.job(key="{number}", atomic=True)
def pack(number: int):
    mark("job", number)


@landed.effect(common.BANK, key="{number}")
def charge(api, number: int):
    return api.post("/charges", json={"number": number})


@charge.done(atomic=True)
def charged(result):
    mark("paid" if result.succeeded else "unpaid", int(result.key))


if common.HAS_CARDS:
    store = Store(landed)
    cards = store.aggregate("card", common.Card(), common.evolve)

    @store.on(cards, common.Added, atomic=True)
    def added(event):
        mark("card", event.data.cents)
