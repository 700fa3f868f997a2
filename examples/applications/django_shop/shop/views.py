from django import forms
from django.contrib.auth.decorators import login_required
from django.http import JsonResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_POST

from landed import Rejected
from shop.effects import expire, landed, place_order
from shop.models import Order


class OrderForm(forms.Form):
    email = forms.EmailField()


@login_required
@landed.once  # the key is in the form, so a double click places one order
def checkout(request):
    form = OrderForm(request.POST or None)
    if form.is_valid():
        place_order(form.cleaned_data["email"])
        return redirect("checkout")
    return render(request, "shop/checkout.html", {"form": form, "orders": Order.objects.all()})


def cancel_order(pk: int) -> dict:
    order = get_object_or_404(Order.objects.select_for_update(), pk=pk)
    if order.state != "new":
        raise Rejected("not_cancellable", state=order.state)
    order.state = "expired"
    order.save()
    expire.cancel(order.pk)
    return {"id": order.pk, "state": order.state}


@require_POST
@login_required
def cancel(request, order):
    key = landed.idempotency_key(request)  # from the Idempotency-Key header
    return JsonResponse(landed.run_sync(cancel_order, key, order))
