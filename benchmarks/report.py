"""Results as JSON, as a table and as a chart."""

from __future__ import annotations

import json
import math
import re
from dataclasses import asdict, dataclass, field
from html import escape
from itertools import accumulate
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

HERE = Path(__file__).parent
PUBLISHED = HERE / "published.json"
HEADINGS = ("Measure", "Landed", "Compared with", "Ratio", "CPU ratio")
SUMMARY = (
    ("Jobs", "`def` jobs, two processes each", "Celery with a key"),
    ("Requests", "Requests with `landed.run`", "hand-written"),
    ("Checkouts", "Checkouts, from the webhook to the email", "hand-written"),
)
"""The rows of the project's README: the label there, the row's title, and the other side.

In each, both sides have the same number of processes.
"""
SUMMARY_HEADINGS = ("Work", "Compared with", "Throughput", "CPU time")
CONTROL = "Landed itself (control)"
"""A second, equal deployment. Its true ratio is 1, so it shows the error of the measurement."""
CONTROL_RANGE = (0.9, 1.1)
OTHER_CPU_MAX = 0.1
"""A steady load slows equal sides alike, so the controls miss it. It still changes the other ratios."""
GENERATED = re.compile(r"(?<=<!-- generated -->\n).*?(?=<!-- end generated -->)", re.DOTALL)


class Sample(NamedTuple):
    """One side's result in one slice."""

    value: float
    cpu_ms: float | None = None
    """CPU time per task of the application and PostgreSQL, if ``value`` is a rate."""


@dataclass
class Row:
    """Landed's samples, and those of the side ``against`` in the same rounds.

    More is better if ``unit`` is ``"per s"``; otherwise less is better. ``other`` is empty if
    that side was skipped.
    """

    title: str
    own: list[Sample]
    against: str
    other: list[Sample]
    unit: str = "per s"

    def __post_init__(self) -> None:
        self.own, self.other = (
            [Sample(*(figure and round(figure, 4) for figure in one)) for one in samples]
            for samples in (self.own, self.other)
        )

    def ratios(self, name: str) -> list[float]:
        """Return Landed's ``value`` or ``cpu_ms`` divided by the other side's, for each round."""
        rounds = zip(self.own, self.other, strict=True)
        return [getattr(a, name) / getattr(b, name) for a, b in rounds if getattr(b, name)]

    @property
    def advantage(self) -> float:
        """How many times better Landed is; below 1 if it is worse."""
        return median(self.ratios("value")) ** (1 if self.unit == "per s" else -1)

    def find_disturbances(self) -> list[str]:
        """Describe each figure of a control whose interval is not within ``CONTROL_RANGE``."""
        lowest, highest = CONTROL_RANGE
        signs = []
        for name, figure in zip(Sample._fields, ("rate", "CPU"), strict=True):
            interval = self.against == CONTROL and median_interval(self.ratios(name))
            if interval and not lowest <= interval[0] <= interval[1] <= highest:
                signs.append(
                    f"{self.title}: the control's {figure} ratio is {interval[0]:.3f} to"
                    f" {interval[1]:.3f}, which is not within {lowest} to {highest}."
                )
        return signs

    def cells(self) -> tuple[str, ...]:
        return (
            self.title,
            self._format_side(self.own),
            f"{self.against}: {self._format_side(self.other)}",
            format_ratios(self.ratios("value")),
            format_ratios(self.ratios("cpu_ms")),
        )

    def summary_cells(self, label: str) -> tuple[str, ...]:
        ratios = (number(median(self.ratios(name))) for name in Sample._fields)
        return (label, self.against, *ratios)

    def _format_side(self, samples: list[Sample]) -> str:
        value = median(one.value for one in samples)
        is_count = isinstance(samples[0].value, int)
        text = f"{round(value) if is_count else number(value)} {self.unit}"
        if samples[0].cpu_ms is None:
            return text
        return f"{text}, {number(median(one.cpu_ms for one in samples))} ms CPU"


@dataclass
class Results:
    """The rows of one run, and the conditions under which they were measured."""

    conditions: dict[str, Any]
    rows: list[Row] = field(default_factory=list)

    @property
    def skipped(self) -> list[Row]:
        return [row for row in self.rows if not row.other]

    def find_disturbances(self) -> list[str]:
        """Describe each sign that the machine was too noisy for these results."""
        signs = []
        if (share := self.conditions["other_cpu"]) > OTHER_CPU_MAX:
            signs.append(f"Other processes used up to {share:.0%} of the CPU.")
        return signs + [sign for row in self.rows for sign in row.find_disturbances()]

    def find_obstacles(self) -> list[str]:
        """Describe each reason not to publish these results."""
        obstacles = self.find_disturbances()
        controls = [row for row in self.rows if row.against == CONTROL]
        if not controls or not all(median_interval(row.ratios("value")) for row in controls):
            obstacles.append("The run has no control, or too few rounds for an interval.")
        if self.skipped:
            obstacles.append("Rows were skipped.")
        return obstacles

    @classmethod
    def load(cls, path: Path) -> Results:
        stored = json.loads(path.read_text(encoding="utf-8"))
        return cls(stored["conditions"], [Row(**row) for row in stored["rows"]])

    def save(self, path: Path) -> None:
        rows = ",\n".join(f"  {json.dumps(asdict(row), separators=',:')}" for row in self.rows)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(
            f'{{"conditions": {json.dumps(self.conditions)},\n "rows": [\n{rows}\n]}}\n',
            encoding="utf-8",
        )

    def caption(self) -> str:
        facts = self.conditions
        versions = ", ".join(f"{name} {version}" for name, version in facts["versions"].items())
        caption = f"Commit {facts['commit']}, {facts['cores']} cores. {versions}."
        if facts["is_quick"]:
            caption += " Measured with `--quick`, on small samples."
        if signs := self.find_disturbances():
            caption += "\n  ".join(
                [" The machine was disturbed, so the figures are unreliable:", *signs]
            )
        return caption

    def markdown(self) -> str:
        return f"{format_table(HEADINGS, [row.cells() for row in self.rows])}\n{self.caption()}\n"

    def summary(self) -> str:
        """Return the short table for the project's README."""
        rows = {(row.title, row.against): row for row in self.rows}
        cells = [rows[title, against].summary_cells(label) for label, title, against in SUMMARY]
        return format_table(SUMMARY_HEADINGS, cells)

    def text(self) -> str:
        lines = [
            [re.sub(r"[*`]", "", cell) for cell in cells]
            for cells in (HEADINGS, *(row.cells() for row in self.rows if row.other))
        ]
        widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
        lines.insert(1, ["-" * width for width in widths])
        table = "\n".join(
            "  ".join(map(str.ljust, cells, widths, strict=False)).rstrip() for cells in lines
        )
        text = f"{table}\n\n{self.caption()}"
        if self.skipped:
            text += "\n\nSkipped, because Celery needs Redis (apt-get install redis-server):"
            text += "".join(f"\n  {row.title}, beside {row.against}" for row in self.skipped)
        return text

    def publish(self) -> None:
        """Replace the stored results, the chart and the tables in both READMEs."""
        self.save(PUBLISHED)
        (HERE / "chart.svg").write_text(self.chart(), encoding="utf-8")
        replace_generated(HERE / "README.md", [self.markdown()])
        replace_generated(HERE.parent / "README.md", [self.summary()])

    def chart(self) -> str:
        """Draw each comparison of rates or delays with other code as a bar, in SVG."""
        rows = [
            row
            for row in self.rows
            if row.unit in ("per s", "ms") and not row.against.startswith("Landed")
        ]
        width, top, step, middle, reach = 1020, 52, 24, 820, 140
        height = top + step * len(rows) + 12
        scale = reach / max([math.log(4), *(abs(math.log(row.advantage)) for row in rows)])

        def label(
            x: float, y: float, text: str, anchor: str = "start", color: str = "#1f2328"
        ) -> str:
            return f'<text x="{x:.0f}" y="{y}" text-anchor="{anchor}" fill="{color}">{escape(text)}</text>'

        parts = [
            f'<rect width="{width}" height="{height}" rx="6" fill="#fff"/>',
            label(16, 30, "Rates and delays, compared with (logarithmic scale)", color="#59636e"),
            label(middle - 10, 30, "← Landed is worse", "end", "#bc4c00"),
            label(middle + 10, 30, "Landed is better →", color="#0969da"),
        ]
        for index, row in enumerate(rows):
            y, length = top + step * index, scale * math.log(row.advantage)
            if index == 0 or row.title != rows[index - 1].title:
                parts.append(f'<path d="M16 {y - 4}H{width - 16}" stroke="#d1d9e0"/>')
                parts.append(label(16, y + 13, row.title.replace("`", "")))
            is_better = length >= 0
            factor = f"{number(max(row.advantage, 1 / row.advantage))}\N{MULTIPLICATION SIGN}"
            parts += [
                label(390, y + 13, row.against, color="#59636e"),
                (
                    f'<rect x="{middle + min(length, 0):.1f}" y="{y}" width="{abs(length):.1f}"'
                    f' height="16" fill="{"#0969da" if is_better else "#bc4c00"}"/>'
                ),
                label(middle + length + 6, y + 13, factor)
                if is_better
                else label(middle + length - 6, y + 13, factor, "end"),
            ]
        parts.append(f'<path d="M{middle} 16V{height - 12}" stroke="#59636e"/>')
        body = "\n".join(parts)
        return (
            f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}"'
            f' width="{width}" font-family="system-ui, sans-serif" font-size="13">\n{body}\n</svg>\n'
        )


def replace_generated(page: Path, parts: list[str]) -> None:
    """Replace the generated parts of a page, in order."""
    first, *following = GENERATED.split(page.read_text(encoding="utf-8"))
    rest = "".join(part + text for part, text in zip(parts, following, strict=True))
    page.write_text(first + rest, encoding="utf-8")


def format_table(headings: tuple[str, ...], rows: list[tuple[str, ...]]) -> str:
    lines = [headings, ("---",) * len(headings), *rows]
    return "".join(f"| {' | '.join(cells)} |\n" for cells in lines)


def median_interval(values: list[float]) -> tuple[float, float] | None:
    """Return a 95 % confidence interval of the median, or ``None`` for fewer than six values.

    Each value is below the true median with a probability of one half, so the bounds are two of the
    sorted values, at the ranks that the binomial distribution gives. That assumes no shape of the noise.
    """
    count = len(values)
    tails = accumulate(math.comb(count, below) / 2**count for below in range(count))
    rank = sum(tail <= 0.025 for tail in tails)
    ordered = sorted(values)
    return (ordered[rank - 1], ordered[-rank]) if rank else None


def format_ratios(ratios: list[float]) -> str:
    interval = median_interval(ratios)
    spread = f" ({number(interval[0])} to {number(interval[1])})" if interval else ""
    return f"**{number(median(ratios))}**{spread}" if ratios else ""


def number(value: float) -> str:
    """Format a value with two or three significant digits."""
    if value >= 10:
        return f"{value:,.0f}"
    return f"{value:.2f}" if value >= 0.1 else f"{value:.2g}"
