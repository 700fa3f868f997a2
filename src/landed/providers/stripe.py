"""Stripe's API as a provider, and the adapter that sends the official SDK's requests through ``api``."""

from __future__ import annotations

import asyncio
import functools
import inspect
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from importlib.util import find_spec
from typing import Any, Final

import httpx

from landed._internal.config import unwrap_setting
from landed._internal.errors import ConfigurationError
from landed.effects.api import Api, apply_limits
from landed.effects.contracts import (
    Contract,
    Key,
    PayloadEquality,
    SameKey,
    StatusMap,
    StoredErrors,
)

_CONTRACT: Final = Contract(
    source="docs.stripe.com/api/idempotent_requests and /errors",
    key=Key(
        scope="account",
        same_key=SameKey.REPLAYS,
        payload_equality=PayloadEquality.REJECTED,
        retention_s=86_400.0,
    ),
    stores_errors=StoredErrors.AFTER_EXECUTION,
    retry_window_s=43_200.0,
    statuses=StatusMap(
        success=("200",),
        is_success_durable=True,
        rejections=("400", "402", "404"),
        not_executed=("401", "403", "429"),
        in_flight=("409",),
    ),
)


class StripeApi(Api):
    """Stripe's API. ``STRIPE_API_KEY`` and ``STRIPE_API_URL`` are read at startup."""

    def __init__(
        self,
        key: str | None = None,
        *,
        url: str | None = None,
        rate_limit: float | None = None,
        concurrency: int | None = None,
    ) -> None:
        super().__init__("stripe", url or "https://api.stripe.com")
        # A status that Stripe does not document is unknown.
        self.contract = apply_limits(self.name, _CONTRACT, rate_limit, concurrency)
        self._key, self._has_url = unwrap_setting(key), bool(url)

    def load(self, environ: Mapping[str, str]) -> None:
        """Read the API key and URL at startup.

        Raises:
            ConfigurationError: No API key is set.
        """
        key = self._key or environ.get("STRIPE_API_KEY")
        if not key:
            raise ConfigurationError(
                "stripe: no API key is configured. Set STRIPE_API_KEY, or pass Stripe.api(key)."
            )
        self.headers = {"authorization": f"Bearer {key}"}
        if not self._has_url:
            self.url = environ.get("STRIPE_API_URL") or self.url

    def serves(self, url: httpx.URL) -> bool:
        """Return whether a URL belongs to Stripe or to the configured API URL."""
        return url.host.endswith(".stripe.com") or super().serves(url)

    def check_function(self, name: str, function: Callable[..., Any]) -> None:
        """Raise ``ConfigurationError`` if an effect uses the Stripe SDK but the SDK is missing."""
        code = getattr(inspect.unwrap(function), "__code__", None)
        if code is not None and "stripe" in code.co_names and find_spec("stripe") is None:
            raise ConfigurationError(
                f"effect {name} uses the Stripe SDK, which is not installed. Run: pip install "
                "stripe"
            )

    def create_stripe_client(self, client: httpx.Client | httpx.AsyncClient) -> Any:
        """Return a ``stripe.StripeClient`` that uses the httpx client ``client`` and never retries."""
        import stripe  # noqa: PLC0415  # the application's dependency

        return stripe.StripeClient(
            client.headers.get("authorization", "sk_test_offline").removeprefix("Bearer "),
            stripe_version=stripe.api_version,
            base_addresses={"api": self.url},
            http_client=_define_adapter()(client),
            max_network_retries=0,
        )


@functools.cache
def _define_adapter() -> Any:
    import stripe  # noqa: PLC0415

    @contextmanager
    def raise_as_sdk() -> Iterator[None]:
        try:
            yield
        except httpx.RequestError as e:
            raise stripe.APIConnectionError(f"{type(e).__name__}: {e}") from e  # type: ignore[no-untyped-call]

    class Adapter(stripe.HTTPClient):
        name = "landed"

        def __init__(self, client: httpx.Client | httpx.AsyncClient) -> None:
            super().__init__()
            self._client = client

        def request(
            self, method: str, url: str, headers: Any, post_data: Any = None, **_: Any
        ) -> Any:
            if not isinstance(self._client, httpx.Client):
                raise TypeError(
                    "A synchronous Stripe method was called in an `async def` effect. Await "
                    "the SDK's `…_async` method instead."
                )
            with raise_as_sdk():
                response = self._client.request(method, url, headers=headers, content=post_data)
            return response.content, response.status_code, response.headers

        async def request_async(
            self, method: str, url: str, headers: Any, post_data: Any = None
        ) -> Any:
            if not isinstance(self._client, httpx.AsyncClient):
                raise TypeError("The Stripe SDK's `…_async` methods require an `async def` effect.")
            with raise_as_sdk():
                response = await self._client.request(
                    method, url, headers=headers, content=post_data
                )
            return response.content, response.status_code, response.headers

        def sleep_async(self, secs: float) -> Awaitable[None]:
            return asyncio.sleep(secs)

    return Adapter
