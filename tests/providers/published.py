"""Minimal webhook bodies in the shapes that their senders publish, by provider and kind of object.

Each function takes a number, and returns events about the object of each kind that has this number.
Everything that those objects belong to, such as their repository, is the same for all numbers.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple


class Body(dict[str, Any]):
    """A whole body, and not only its ``event.object``."""


class Event(NamedTuple):
    type: str
    data: dict[str, Any]
    subject: str | None = None
    """The subject that the event must get by default."""


Kinds = dict[str, list[Event]]


def each(types: str, data: dict[str, Any], subject: str | None = None) -> list[Event]:
    return [Event(type, data, subject) for type in types.split()]


def adyen(n: int) -> Kinds:
    """Source: the examples in github.com/Adyen/adyen-openapi."""
    holder = {"accountHolder": {"id": "AH0"}}
    payment = {"merchantReference": "till 1", "pspReference": f"P{n}"}
    return {
        "payment with its captures and refunds": [
            Event("AUTHORISATION", payment, "till 1"),
            Event("EXPIRE", {"pspReference": f"P{n}"}, f"P{n}"),
            Event("CAPTURE", {"pspReference": f"C{n}", "originalReference": f"P{n}"}, f"P{n}"),
        ],
        "transfer": [
            Event("balancePlatform.transfer.created", {**holder, "id": f"T{n}"}, f"T{n}"),
            Event("balancePlatform.transfer.updated", {"id": f"T{n}", "reference": "r"}, "r"),
        ],
        **{
            kind: each(
                f"balancePlatform.{type}.created balancePlatform.{type}.updated",
                {"balancePlatform": "ours", member: {"accountHolderId": "AH0", "id": f"{id}{n}"}},
                f"{id}{n}",
            )
            for kind, type, member, id in (
                ("account holder", "accountHolder", "accountHolder", "AH"),
                ("balance account", "balanceAccount", "balanceAccount", "BA"),
                ("payment instrument", "paymentInstrument", "paymentInstrument", "PI"),
                ("sweep", "balanceAccountSweep", "sweep", "SWPC"),
            )
        },
        "card order": each(
            "balancePlatform.cardorder.created balancePlatform.cardorder.updated",
            {"cardOrderItemId": f"O{n}"},
            f"O{n}",
        ),
        "token": each(
            "recurring.token.created recurring.token.disabled",
            {"merchantAccount": "shop", "storedPaymentMethodId": f"M{n}"},
            f"M{n}",
        ),
    }


def braintree(n: int) -> Kinds:
    """Source: ``WebhookTesting`` in Braintree's SDK. A slow test also uses that directly."""
    id = f"b{n}"
    return {
        "subscription": each(
            "subscription_went_active subscription_canceled", {"subscription": {"id": id}}, id
        ),
        "transaction": [
            Event("transaction_settled", {"transaction": {"id": id, "order_id": "77"}}, "77"),
            Event("transaction_disbursed", {"transaction": {"id": id}}, id),
            Event("transaction_reviewed", {"transaction_review": {"transaction_id": id}}, id),
        ],
        "dispute": each(
            "dispute_opened dispute_won", {"dispute": {"id": id, "transaction": {"id": "t"}}}, id
        ),
        "disbursement": each("disbursement disbursement_exception", {"disbursement": {"id": id}}),
        "local payment": [
            Event("local_payment_completed", {"local_payment": {"payment_id": id}}, id),
            Event("local_payment_reversed", {"local_payment_reversed": {"payment_id": id}}, id),
        ],
        "payment method": [
            Event("payment_method_revoked_by_customer", {"paypal_account": {"token": id}}, id),
            Event("granted_payment_method_revoked", {"venmo_account": {"token": id}}, id),
        ],
    }


def github(n: int) -> Kinds:
    """Source: the package @octokit/webhooks-examples 7.6.1."""
    context = {
        "repository": {"id": 7, "full_name": "ann/shop"},
        "organization": {"id": 7},
        "installation": {"id": 7},
        "sender": {"id": 7},
    }

    def events(types: str, subject: str = "", **members: Any) -> list[Event]:
        return each(types, context | members, f"ann/shop{subject}")

    def twice(type: str, **members: Any) -> list[Event]:
        return events(f"{type} {type}", **members)

    it = {"id": n}
    pull = 100 + n  # issues, pull requests and discussions share their numbers
    alerts = "https://api.github.com/repos/ann/shop"
    return {
        "issue": [
            *events("issues", f"#{n}", issue={"number": n}, label={"id": 7}),
            *events("issue_comment", f"#{n}", issue={"number": n}, comment={"id": 7}),
        ],
        "pull request": [
            *events("pull_request", f"#{pull}", pull_request={"number": pull}),
            *events("issue_comment", f"#{pull}", issue={"number": pull}, comment={"id": 7}),
            *events("pull_request_review", f"#{pull}", pull_request={"number": pull}),
        ],
        "discussion": events("discussion discussion_comment", discussion={"number": 200 + n}),
        "branch": [
            *events("create", ref=f"b{n}", ref_type="branch"),
            *events("push", ref=f"refs/heads/b{n}"),
            *events("delete", ref=f"b{n}", ref_type="branch"),
        ],
        "tag": events("create", ref=f"v{n}") + events("push", ref=f"refs/tags/v{n}"),
        "commit status": [
            *events("status", id=10 + n, sha="abc", context=f"ci/{n}"),
            *events("status", id=20 + n, sha="abc", context=f"ci/{n}"),
        ],
        "commit comment": twice("commit_comment", comment=it),
        "workflow run": twice("workflow_run", workflow_run=it, workflow={"id": 7}),
        "workflow job": twice("workflow_job", workflow_job=it, deployment={"id": 7}),
        "check run": twice("check_run", check_run=it),
        "check suite": twice("check_suite", check_suite=it),
        "deployment": events("deployment deployment_status", deployment=it, workflow_run={"id": 7}),
        "release": twice("release", release=it),
        "package": twice("package", package=it),
        "milestone": twice("milestone", milestone=it),
        "label": twice("label", label=it),
        "project item": twice("projects_v2_item", projects_v2_item=it),
        "code scanning alert": twice(
            "code_scanning_alert",
            alert={"number": n, "url": f"{alerts}/code-scanning/alerts/{n}"},
            ref="refs/heads/main",
        ),
        "Dependabot alert": twice(
            "dependabot_alert", alert={"number": n, "url": f"{alerts}/dependabot/alerts/{n}"}
        ),
        "vulnerability alert": twice("repository_vulnerability_alert", alert=it),
        "advisory": twice("security_advisory", security_advisory={"ghsa_id": f"GHSA-{n}"}),
        "branch protection rule": twice("branch_protection_rule", rule=it),
        "deploy key": twice("deploy_key", key=it),
        "collaborator": twice("member", member=it),
        "team": twice("team", team=it),
        "team member": twice("membership", member=it, team={"id": 7}),
        "organization member": twice("organization", membership={"user": it}),
        "star": twice("star", sender=it),
        "sponsorship": twice("sponsorship", sponsorship={"node_id": f"S_{n}"}),
        "Marketplace purchase": twice("marketplace_purchase", marketplace_purchase={"account": it}),
        "installation": each(
            "installation installation_repositories", {"installation": {"id": n, "app_id": 7}}
        ),
        "repository": twice("repository", repository={"id": 6 + n, "full_name": "ann/shop"}),
    }


def mollie(n: int) -> Kinds:
    """Source: docs.mollie.com/reference/webhooks-new. An event may omit its entity."""
    id = f"pl_{n}"
    return {
        "entity": [
            Event("payment-link.paid", Body(entityId=id), id),
            Event("payment-link.paid", Body(entityId=id, _embedded={"entity": {"id": id}}), id),
            Event("payment-link.paid", {"id": id, "metadata": {"order_id": "77"}}, "77"),
        ]
    }


def paddle(n: int) -> Kinds:
    """Source: the fixtures in github.com/PaddleHQ/paddle-python-sdk."""
    id = f"txn_{n}"
    return {
        "entity": [
            Event("transaction.created", {"id": id, "customer_id": "c", "custom_data": None}, id),
            Event("transaction.paid", {"id": id, "custom_data": {"order_id": "77"}}, "77"),
        ]
    }


def paypal(n: int) -> Kinds:
    """Sources: PayPal's simulator, as recorded in github.com/hookdeck/webhook-samples, and its APIs' schemas."""

    def order(**unit: str) -> dict[str, Any]:
        return {"id": f"O{n}", "purchase_units": [{"reference_id": "default", **unit}]}

    def dispute(**transaction: str) -> dict[str, Any]:
        return {"dispute_id": f"PP-D-{n}", "disputed_transactions": [transaction]}

    related = {"supplementary_data": {"related_ids": {"order_id": f"O{n}"}}}
    capture = {"id": f"C{n}", **related}
    sale = {"id": f"S{n}", "billing_agreement_id": f"I-{n}"}
    return {
        "order": [
            Event("CHECKOUT.ORDER.APPROVED", order(), f"O{n}"),
            Event("CHECKOUT.ORDER.SAVED", order(custom_id="c"), "c"),
            Event("CHECKOUT.ORDER.COMPLETED", order(custom_id="c", invoice_id="i"), "i"),
        ],
        "capture": [
            Event("PAYMENT.CAPTURE.PENDING", capture, f"O{n}"),
            Event("PAYMENT.CAPTURE.COMPLETED", capture | {"custom_id": "c"}, "c"),
            Event("PAYMENT.CAPTURE.DENIED", capture | {"custom_id": "c", "invoice_id": "i"}, "i"),
        ],
        "sale": [
            Event("PAYMENT.SALE.PENDING", sale | {"invoice_number": ""}, f"I-{n}"),
            Event("PAYMENT.SALE.COMPLETED", sale | {"custom": "c"}, "c"),
            Event("PAYMENT.SALE.DENIED", sale | {"custom": "c", "invoice_number": "i"}, "i"),
        ],
        "subscription": each(
            "BILLING.SUBSCRIPTION.ACTIVATED BILLING.SUBSCRIPTION.CANCELLED",
            {"id": f"I-{n}", "plan_id": "P-1"},
            f"I-{n}",
        ),
        "invoice": each(
            "INVOICING.INVOICE.CREATED INVOICING.INVOICE.PAID",
            {"invoice": {"id": f"INV2-{n}"}},
            f"INV2-{n}",
        ),
        "dispute": [
            Event("CUSTOMER.DISPUTE.CREATED", dispute(), f"PP-D-{n}"),
            Event("CUSTOMER.DISPUTE.UPDATED", dispute(custom="c"), "c"),
            Event("CUSTOMER.DISPUTE.RESOLVED", dispute(custom="c", invoice_number="i"), "i"),
        ],
        "payout batch": each(
            "PAYMENT.PAYOUTSBATCH.PROCESSING PAYMENT.PAYOUTSBATCH.SUCCESS",
            {"batch_header": {"payout_batch_id": f"B{n}"}},
            f"B{n}",
        ),
        "payout item": each(
            "PAYMENT.PAYOUTS-ITEM.UNCLAIMED PAYMENT.PAYOUTS-ITEM.SUCCEEDED",
            {"payout_item_id": f"PI{n}", "payout_batch_id": "B1"},
            f"PI{n}",
        ),
    }


def paystack(n: int) -> Kinds:
    """Source: github.com/PaystackOSS/doc-code-snippets."""
    customer = {"customer": {"id": 7, "customer_code": "CUS_0"}}
    subscription = {"subscription_code": f"SUB_{n}", **customer}
    invoice = {"invoice_code": f"INV_{n}", "subscription": subscription, **customer}
    return {
        "transfer": each("transfer.success transfer.reversed", {"id": n, "reference": "r"}, "r"),
        "dispute": each(
            "charge.dispute.create charge.dispute.resolve",
            {"id": 100 + n, "transaction": {"id": 7, "reference": "r"}, **customer},
            "r",
        ),
        "payment request": each(
            "paymentrequest.pending paymentrequest.success",
            {"id": 200 + n, "request_code": f"PRQ_{n}", "customer": 7},
            f"PRQ_{n}",
        ),
        "subscription": [
            Event("subscription.create", subscription, f"SUB_{n}"),
            Event("subscription.not_renew", {"id": n, **subscription}, f"SUB_{n}"),
        ],
        "invoice": [
            Event("invoice.payment_failed", invoice | {"transaction": {}}, "CUS_0"),
            Event("invoice.update", invoice | {"transaction": {"reference": "r"}}, "r"),
        ],
        "refunds of one transaction": [
            Event("refund.pending", {"transaction_reference": f"{n}"}, f"{n}"),
            Event("refund.needs-attention", {"transaction_reference": f"{n}", "id": 7}, f"{n}"),
        ],
        "direct debit authorization": each(
            "direct_debit.authorization.created direct_debit.authorization.active",
            {"authorization_code": f"AUTH_{n}", "customer": {"code": "CUS_0"}},
        ),
        "customer identification": each(
            "customeridentification.failed customeridentification.success",
            {"customer_code": f"CUS_{n}"},
            f"CUS_{n}",
        ),
    }


def sendgrid(n: int) -> Kinds:
    """Source: twilio.com/docs/sendgrid/for-developers/tracking-events/event."""
    id = f"14c5d75ce93.filter0001.{n}"
    return {"message": each("processed delivered", {"sg_message_id": id, "email": "a@b.c"}, id)}


def shopify(n: int) -> Kinds:
    """Source: the samples of version 2024-10, as recorded in github.com/hookdeck/webhook-samples."""

    def gid(kind: str, number: int = n) -> str:
        return f"gid://shopify/{kind}/{number}"

    def resource(kind: str, number: int = n) -> dict[str, Any]:
        return {"admin_graphql_api_id": gid(kind, number)}

    customer = 100 + n
    returned = 200 + n
    level = {"inventory_item_id": 7, "location_id": n}
    fulfillment_order = {"id": gid("FulfillmentOrder")}
    return {
        "order": [
            Event("orders/create", {"id": n, "name": "#1001", "customer": {"id": 7}}, "#1001"),
            Event("orders/edited", {"order_edit": {"id": 7, "order_id": n}}, gid("Order")),
            *each(
                "orders/risk_assessment_changed orders/shopify_protect_eligibility_changed",
                {"order_id": n},
                gid("Order"),
            ),
            Event("orders/delete", {"id": n}),
        ],
        "customer": [
            Event(
                "customers/update",
                {"id": customer, **resource("Customer", customer)},
                gid("Customer", customer),
            ),
            Event(
                "customers_email_marketing_consent/update",
                {"customer_id": customer},
                gid("Customer", customer),
            ),
        ],
        "return": [
            Event("returns/request", {"id": returned, "order_id": 7}, gid("Order", 7)),
            Event("returns/update", resource("Return", returned), gid("Return", returned)),
        ],
        "checkout": each(
            "checkouts/create checkouts/update",
            {"token": f"t{n}", "customer": {"id": 7}},
            gid("Customer", 7),
        ),
        "inventory level": [
            Event("inventory_levels/update", level | resource("Level"), gid("Level")),
            Event("inventory_levels/disconnect", level),
        ],
        "fulfillment order": [
            Event("fulfillment_orders/placed_on_hold", {"fulfillment_order": fulfillment_order}),
            Event("fulfillment_orders/moved", {"original_fulfillment_order": fulfillment_order}),
        ],
        "discount": each("discounts/create discounts/delete", resource("Node"), gid("Node")),
        "product listing": each(
            "product_listings/add product_listings/remove", {"product_listing": {"product_id": n}}
        ),
        "collection listing": each(
            "collection_listings/add collection_listings/remove",
            {"collection_listing": {"collection_id": n}},
        ),
        "app subscription": each(
            "app_subscriptions/update app_subscriptions/approaching_capped_amount",
            {"app_subscription": resource("AppSubscription")},
        ),
        "app purchase": each(
            "app_purchases_one_time/update app_purchases_one_time/update",
            {"app_purchase_one_time": resource("AppPurchaseOneTime")},
        ),
    }


def slack(n: int) -> Kinds:
    """Source: json-logs/samples/events in github.com/slackapi/java-slack-sdk."""
    message = {"user": "U1", "ts": f"{n}.1"}
    change = {"channel": "C1", "ts": f"{n}.9"}
    return {
        "message": [
            Event("message", {"channel": "C1", **message}, "U1"),
            Event("message", change | {"message": message}, "U1"),
            Event("message", change | {"deleted_ts": f"{n}.1", "previous_message": message}, "U1"),
        ],
        "reaction": each(
            "reaction_added reaction_removed",
            {"user": "U1", "reaction": "eyes", "item": {"channel": f"C{n}", "ts": "1.1"}},
            "U1",
        ),
        "file": [
            Event("file_shared", {"file_id": f"F{n}", "user_id": "U1", "channel_id": "C1"}, "U1"),
            Event("file_deleted", {"file_id": f"F{n}"}),
        ],
        "public channel": [
            *each("channel_created channel_rename", {"channel": {"id": f"C{n}"}}),
            Event("channel_archive", {"channel": f"C{n}", "user": "U1"}, "U1"),
            Event("channel_unarchive", {"channel": f"C{n}", "user": "U2"}, "U2"),
            Event("channel_deleted", {"channel": f"C{n}"}),
        ],
        "channel member": each(
            "member_joined_channel member_left_channel", {"channel": "C1", "user": f"U{n}"}, f"U{n}"
        ),
        "user": each("team_join user_change", {"user": {"id": f"U{n}"}}, f"U{n}"),
        "user group": [
            Event("subteam_created", {"subteam": {"id": f"S{n}"}}),
            Event("subteam_members_changed", {"subteam_id": f"S{n}", "team_id": "T1"}),
        ],
    }


def square(n: int) -> Kinds:
    """Source: the examples in github.com/square/connect-api-specification."""

    def body(id: str, **wrapper: Any) -> Body:
        return Body(merchant_id="M", data={"id": id, **({"object": wrapper} if wrapper else {})})

    payment = {"id": f"P{n}", "order_id": "O1"}
    booking = {"id": f"B{n}", "customer_id": "C1"}
    return {
        "payment": [
            Event("payment.created", body(f"P{n}", payment=payment), "O1"),
            Event("payment.updated", body(f"P{n}", payment=payment | {"reference_id": "r"}), "r"),
        ],
        "order": [
            Event("order.created", body(f"O{n}", order_created={"order_id": f"O{n}"}), f"O{n}"),
            Event("order.updated", body(f"O{n}", order_updated={"order_id": f"O{n}"}), f"O{n}"),
        ],
        "booking": [
            Event("booking.created", body(f"B{n}:0", booking=booking), "C1"),
            Event("booking.updated", body(f"B{n}:1", booking=booking), "C1"),
        ],
        "invoice": [
            Event("invoice.created", body(f"I{n}", invoice={"id": f"I{n}"}), f"I{n}"),
            Event("invoice.deleted", body(f"I{n}"), f"I{n}"),
        ],
    }


def stripe(n: int) -> Kinds:
    """Source: the classes in Stripe's SDK."""
    session = {"id": f"cs_{n}", "customer": "cus_1", "client_reference_id": None, "metadata": {}}
    return {
        "API object": [
            Event("checkout.session.completed", session | {"client_reference_id": "7"}, "7"),
            Event("checkout.session.expired", session | {"metadata": {"order_id": "8"}}, "8"),
            Event("checkout.session.async_payment_failed", session, f"cs_{n}"),
        ],
        "related object of a thin event": each(
            "v2.core.account.updated v2.core.account.closed",
            Body(related_object={"id": f"acct_{n}"}),
            f"acct_{n}",
        ),
        "capability of one account": each(
            "capability.updated capability.updated",
            {"id": "card_payments", "account": f"acct_{n}"},
            f"acct_{n}/card_payments",
        ),
    }


def twilio(n: int) -> Kinds:
    """Sources: twilio.com/docs/messaging/guides/track-outbound-message-status and /voice/api/call-resource."""
    account = {"AccountSid": "AC1", "To": "+15550100"}
    call = {"CallSid": f"CA{n}", **account}
    return {
        "message": each(
            "message.sent message.delivered", {"MessageSid": f"SM{n}", **account}, f"SM{n}"
        ),
        "call with its recordings": [
            Event("call.ringing", call, f"CA{n}"),
            *each("call.completed recording.completed", call | {"RecordingSid": "RE0"}, f"CA{n}"),
        ],
        "conference recording": each(
            "recording.in-progress recording.completed",
            {"RecordingSid": f"RE{n}", "ConferenceSid": "CF1"},
            f"RE{n}",
        ),
    }


def zendesk(n: int) -> Kinds:
    """Source: developer.zendesk.com/api-reference/webhooks/event-types."""

    def events(kind: str, changes: str, **detail: str) -> list[Event]:
        subject = f"zen:{kind}:{n}"
        types = " ".join(f"zen:event-type:{kind}.{change}" for change in changes.split())
        return each(types, Body(account_id=2, subject=subject, detail=detail), subject)

    return {
        "ticket": events("ticket", "created status_changed", id=f"{n}", subject="Help"),
        "agent": events("agent", "unified_state_changed groups_updated", agent_id=f"{n}"),
    }


def standard_webhooks(n: int) -> Kinds:
    """Source: the payloads in the specification at standardwebhooks.com."""
    return {"object": each("contact.created contact.updated", {"id": f"c{n}"})}


def cloudevents(n: int) -> Kinds:
    """Source: the JSON format in github.com/cloudevents/spec."""
    file = f"file-{n}.jpg"
    return {
        "object": each("created updated", Body(subject="all", data={"id": n}), "all"),
        "subject": [
            Event("created", Body(subject=file, data={"size": 1}), file),
            Event("updated", Body(subject=file, data="<size>2</size>"), file),
            Event("deleted", Body(subject=file), file),
        ],
    }


def webhook(n: int) -> Kinds:
    """The bodies of a made-up sender, whose ``read`` returns the members ``event`` and ``subject``."""
    subject = f"order/{n}"
    return {
        "object": each("created updated", {"id": n, "subject": "all"}, "all"),
        "subject": [
            Event("created", {"subject": subject}, subject),
            Event("paid", {"id": f"paid-{n}", "event": f"paid-{n}", "subject": subject}, subject),
        ],
    }


PUBLISHED: dict[str, Callable[[int], Kinds]] = {
    "Adyen": adyen,
    "Braintree": braintree,
    "CloudEvents": cloudevents,
    "GitHub": github,
    "Mollie": mollie,
    "Paddle": paddle,
    "PayPal": paypal,
    "Paystack": paystack,
    "SendGrid": sendgrid,
    "Shopify": shopify,
    "Slack": slack,
    "Square": square,
    "StandardWebhooks": standard_webhooks,
    "Stripe": stripe,
    "Twilio": twilio,
    "Webhook": webhook,
    "Zendesk": zendesk,
}
