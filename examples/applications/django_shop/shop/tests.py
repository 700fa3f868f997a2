from datetime import timedelta

import httpx
from django.contrib.auth.models import User
from django.test import TestCase

from landed.testing import harness_sync
from shop.effects import apologize, charge, landed, place_order, refund, stripe


class PaymentTests(TestCase):
    def setUp(self):
        self.harness = self.enterContext(harness_sync(landed))
        self.order = place_order("ann@example.org")

    def pay(self):
        checkout = {"client_reference_id": str(self.order.pk), "payment_intent": "pi_1"}
        self.harness.receive(stripe, "checkout.session.completed", checkout, id="evt_1")
        self.harness.settle(after=timedelta(hours=1))
        self.order.refresh_from_db()

    def test_a_paid_order_does_not_expire(self):
        self.pay()
        assert self.order.state == "paid"

    def test_a_retried_cancellation_gets_the_same_response(self):
        self.client.force_login(User.objects.create_user("ann"))
        url = f"/orders/{self.order.pk}/cancel"
        responses = [self.client.post(url, headers={"Idempotency-Key": key}) for key in "aab"]
        assert [response.status_code for response in responses] == [200, 200, 409]

    def test_a_second_card_pays_after_a_decline(self):
        def submit(key, card):
            form = {"idempotency_key": key, "card": card}
            return self.client.post(f"/orders/{self.order.pk}/pay", form)

        self.client.force_login(User.objects.create_user("ann"))
        self.harness.respond(charge, httpx.Response(402, json={"error": {"type": "card_error"}}))
        self.assertContains(submit("first", "pm_declined"), "declined", status_code=402)
        self.harness.respond(charge, httpx.Response(200, json={"id": "pi_1"}))
        later = [("second", "pm_good")] * 2 + [("first", "pm_declined"), ("third", "pm_good")]
        assert [submit(*each).status_code for each in later] == [302, 302, 402, 409]
        assert [each["card"] for each in self.harness.sent(charge)] == ["pm_declined", "pm_good"]

    def test_a_late_payment_is_refunded_once(self):
        self.harness.settle(after=timedelta(minutes=31))
        self.pay()
        self.pay()
        assert self.order.state == "refunded"
        assert self.harness.sent(refund) == [{"order": self.order.pk, "payment": "pi_1"}]
        assert len(self.harness.sent(apologize)) == 1
