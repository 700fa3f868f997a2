"""Charge a card, and tell the customer whether it worked. See docs/guides/payments.md."""

from django.contrib.auth.decorators import login_required
from django.db import transaction
from django.shortcuts import redirect, render

from landed import Rejected
from shop.effects import charge, landed
from shop.models import Order, Payment

PRICE_CENTS = 500


def open_payment(order: int, card: str) -> int:
    if not Order.objects.filter(pk=order, state="new").update(state="paying"):
        raise Rejected("not_payable", "This order cannot be paid.")
    payment = Payment.objects.create(order_id=order)
    charge.later(payment.pk, PRICE_CENTS, card)
    return payment.pk


@transaction.non_atomic_requests
@login_required
def pay(request, order):
    if request.method != "POST":
        return render(request, "shop/pay.html")
    key, card = landed.idempotency_key(request), request.POST["card"]
    payment = landed.run_sync(open_payment, key, order, card)
    result = charge.wait_sync(payment)
    if not result.succeeded:  # the form is rendered with a new key, for another card
        return render(request, "shop/pay.html", {"is_declined": True}, status=402)
    return redirect("checkout")
