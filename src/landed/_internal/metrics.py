"""The description of a Prometheus metric, shared by the collectors and the documentation."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, NamedTuple

if TYPE_CHECKING:
    import prometheus_client


class Metric(NamedTuple):
    """An entry of a catalog of metrics."""

    name: str
    """As it is scraped, so the name of a counter ends with ``_total``."""
    type: Literal["counter", "gauge", "histogram"]
    labels: tuple[str, ...]
    help: str

    def create_family(self) -> prometheus_client.Metric:
        """Return the metric for one scrape, without samples."""
        import prometheus_client  # noqa: PLC0415  # only a scrape needs it

        return prometheus_client.Metric(self.name.removesuffix("_total"), self.help, self.type)
