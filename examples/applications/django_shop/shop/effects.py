from datetime import timedelta

from django.core.mail import send_mail
from django.db import transaction

from landed import Landed, Rejected
from landed.providers import Stripe
from shop.models import Order


def get_caller(request):
    return ("user", request.user.pk) if request.user.is_authenticated else None


landed = Landed("shop", caller=get_caller)
stripe = landed.webhooks(Stripe())


@transaction.atomic
def place_order(email):
    order = Order.objects.create(email=email)
    expire.options(after=timedelta(minutes=30)).later(order.pk)  # commits with the order
    return order


@landed.job(key="{order}", atomic=True)
def expire(order: int):
    Order.objects.filter(pk=order, state="new").update(state="expired")


# This shop accepts only cards. For delayed payment methods, see docs/guides/webhooks.md.
@stripe.on("checkout.session.completed", atomic=True)
def paid(event):  # its rows, its effects and "handled" are one commit
    order = Order.objects.select_for_update().get(pk=event.object["client_reference_id"])
    if order.state == "expired":
        refund.later(order.pk, payment=event.object["payment_intent"])
    elif order.state == "new":
        order.state = "paid"
        order.save()
        expire.cancel(order.pk)


@landed.effect(Stripe.api(), key="{order}")
def refund(api, order: int, payment: str):
    return api.post("/v1/refunds", data={"payment_intent": payment})


@refund.done(atomic=True, handles_given_up=True)
def refunded(result):
    state = {True: "refunded", False: "refund rejected", None: "refund unknown"}[result.succeeded]
    Order.objects.filter(pk=result.key).update(state=state)
    if result.succeeded:
        apologize.later(int(result.key))


@landed.effect(key="{order}", on_unknown="retry")
def apologize(api, order: int):
    email = Order.objects.get(pk=order).email
    send_mail(f"Order {order} was refunded", "Your payment arrived too late.", None, [email])


@landed.effect(Stripe.api(), key="{payment}")
def charge(api, payment: int, cents: int, card: str):
    intent = {"amount": cents, "currency": "usd", "payment_method": card, "confirm": "true"}
    only_cards = {"allowed_payment_method_types[]": "card", "error_on_requires_action": "true"}
    version = {"Stripe-Version": "2026-09-30.endive"}  # the parameters depend on it
    response = api.post("/v1/payment_intents", data=intent | only_cards, headers=version)
    if response.status_code == 400 and response.json()["error"].get("param") == "payment_method":
        raise Rejected("invalid_card")  # the client's mistake, which needs no operator
    return response


@charge.done(atomic=True, handles_given_up=True)
def charged(result):
    state = {True: "paid", False: "new", None: "payment unknown"}[result.succeeded]
    Order.objects.filter(payment=result.key).update(state=state)
