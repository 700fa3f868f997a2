from datetime import timedelta

from django.contrib.auth.models import User
from django.test import TestCase

from landed.testing import harness_sync
from shop.effects import apologize, landed, place_order, refund, stripe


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

    def test_a_late_payment_is_refunded_once(self):
        self.harness.settle(after=timedelta(minutes=31))
        self.pay()
        self.pay()
        assert self.order.state == "refunded"
        assert self.harness.sent(refund) == [{"order": self.order.pk, "payment": "pi_1"}]
        assert len(self.harness.sent(apologize)) == 1
