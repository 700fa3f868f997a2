"""Reads Stripe's list of events, from which ``landed catch-up`` fetches missed webhooks."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from operator import itemgetter
from typing import Any, Final

import httpx

from landed.base.errors import ConfigurationError
from landed.base.settings import clean_credential
from landed.http.transport import ACCEPT_ENCODING, BufferingTransport, ConnectionPools
from landed.inbox.provider import SavedList
from landed.providers.stripe_api import API_URL, key_variable

_THIN_TYPE: Final = re.compile(r"v[0-9]+\.")


class StripeEvents:
    """An account's events (docs.stripe.com/api/events/list), for the source ``name``."""

    history_s = 30 * 86_400.0

    def __init__(self, name: str, key: str | None) -> None:
        self._name = name
        self._key = key
        self._url = API_URL
        self._transport = BufferingTransport(
            ConnectionPools(name), reuse=False, max_response_bytes=64 * 1024 * 1024
        )

    def load(self, environ: Mapping[str, str]) -> None:
        """Read the API key. Each source has its own, so that it never gets another account's events.

        Raises:
            ConfigurationError: No API key is set.
        """
        variable = key_variable(self._name)
        self._key = clean_credential(
            self._key or environ.get(variable), f"{self._name}: the API key"
        )
        if not self._key:
            raise ConfigurationError(
                f"{self._name}: catching up needs an API key that may read events. Set {variable}, "
                "or pass Stripe(api_key=…)."
            )
        self._url = environ.get("STRIPE_API_URL") or self._url

    def check_covers(self, webhook: bytes) -> None:
        """Raise ``ConfigurationError`` for an event of a connected account (docs.stripe.com/connect/webhooks)."""
        account = None
        with suppress(ValueError, AttributeError, RecursionError):
            account = json.loads(webhook).get("account")
        if account:
            raise ConfigurationError(
                f"{self._name} receives events of connected accounts, which Stripe's event list does not "
                "have. Remove catch_up_every=, and sign missed events for `landed backfill`. To catch up "
                "on your own account's events, give their endpoint a source of its own."
            )

    def select_types(self, types: Sequence[str]) -> list[str]:
        """Leave out the types of thin events, which start with the API's version."""
        if listed_types := [type for type in types if not _THIN_TYPE.match(type)]:
            return listed_types
        raise ConfigurationError(
            f"{self._name} handles thin events, such as {types[0]}, which Stripe's list of events "
            "does not have. Remove catch_up_every=, and resend missed events from Stripe's Workbench."
        )

    def parse_saved(self, document: Any) -> SavedList | None:
        """Return the events of a response of the list, of its ``data``, or of a request for one event."""
        is_page = isinstance(document, dict) and document.get("object") == "list"
        events = document.get("data") if is_page else document
        events = events if isinstance(events, list) else [events]
        if not all(map(_is_event, events)):
            return None
        # Stripe's order is newest first, also within a second. An array may have been reversed.
        if is_page or not events or events[0]["created"] >= events[-1]["created"]:
            events = events[::-1]
        bodies = [_encode(event) for event in sorted(events, key=itemgetter("created"))]
        return SavedList(bodies, has_more=is_page and document.get("has_more") is True)

    def read(self, since_s: int, until_s: int, types: Sequence[str]) -> Iterator[Sequence[bytes]]:
        """Yield the events of an interval, oldest first, with one request for each step."""
        query: dict[str, Any] = {"limit": 100, "created[gte]": since_s, "created[lt]": until_s}
        if len(types) <= 20:  # Stripe's limit
            query["types[]"] = list(types)
        # The list starts with the newest event. Walk to its end and back, to hold only one page.
        events, has_more = self._request(query)
        has_newer = has_more
        while has_more and events:
            yield ()
            older_events, has_more = self._request(query | {"starting_after": events[-1]["id"]})
            events = older_events or events
        while True:
            yield [_encode(event) for event in reversed(events)]
            if not (has_newer and events):
                return
            events, has_newer = self._request(query | {"ending_before": events[0]["id"]})

    def _request(self, query: Mapping[str, Any]) -> tuple[list[Any], bool]:
        headers = {"authorization": f"Bearer {self._key}", "accept-encoding": ACCEPT_ENCODING}
        with httpx.Client(base_url=self._url, transport=self._transport, timeout=10) as client:
            response = client.get("/v1/events", params=query, headers=headers)
        if response.status_code != 200:  # the body can quote a part of the key
            raise ConnectionError(f"Stripe responded with status {response.status_code}")
        page = response.json()
        return page["data"], page["has_more"]


def _is_event(value: Any) -> bool:
    is_event = isinstance(value, dict) and value.get("object") == "event"
    return is_event and isinstance(value.get("created"), int)


def _encode(event: Any) -> bytes:
    return json.dumps(event, ensure_ascii=False).encode(errors="backslashreplace")
