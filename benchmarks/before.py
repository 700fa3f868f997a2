"""An earlier commit and this folder in turn, each measured by its own benchmarks; prints a table in Markdown.

python -m benchmarks.before HEAD~3 engine server
"""

from __future__ import annotations

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path
from typing import Any, Final

from benchmarks.report import RESULTS, plain

ROOT: Final = Path(__file__).parents[1]


def measure(root: Path, name: str) -> list[dict[str, Any]]:
    """Run one benchmark of a folder on that folder's code; returns its figures, and keeps no file."""
    results = root / "benchmarks" / "results"
    known = set(results.glob("*.json"))
    subprocess.run(
        [sys.executable, "-m", "benchmarks", name, "--rounds", "3"],
        cwd=root,
        env={**os.environ, "PYTHONPATH": str(root / "src")},
        stdout=sys.stderr,
        check=False,  # it has told why; its figures are missing from the table
    )
    figures = []
    for path in set(results.glob("*.json")) - known:
        figures += json.loads(path.read_text(encoding="utf-8"))["figures"]
        path.unlink()
    return figures


def shown(rounds: list[float]) -> str:
    """The median, the lowest and the highest."""
    if not rounds:
        return "not measured"
    return f"**{plain(statistics.median(rounds))}** ({plain(min(rounds))} to {plain(max(rounds))})"


def main() -> None:
    """Measure before, now, now, before: a machine that gets slower favours neither."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("commit")
    parser.add_argument("names", nargs="+", metavar="NAME", help="as for python -m benchmarks")
    options = parser.parse_args()
    archive = subprocess.run(
        ["git", "archive", options.commit], cwd=ROOT, stdout=subprocess.PIPE, check=False
    )
    if archive.returncode:
        sys.exit(archive.returncode)
    found: dict[str, dict[Path, list[float]]] = defaultdict(lambda: defaultdict(list))
    RESULTS.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=RESULTS, prefix="before-") as folder:
        before = Path(folder)
        before.chmod(0o755)  # PostgreSQL may run as another user
        subprocess.run(["tar", "-x"], input=archive.stdout, cwd=before, check=True)
        for name in options.names:
            for root in (before, ROOT, ROOT, before):
                for figure in measure(root, name):
                    row = f"{name}: {figure['subject']} | {figure['unit']}"
                    found[row][root] += figure["rounds"]
    print(f"| figure | unit | {options.commit} | now |\n| --- | --- | --- | --- |")
    for row, rounds in found.items():
        print(f"| {row} | {shown(rounds[before])} | {shown(rounds[ROOT])} |")


if __name__ == "__main__":
    main()
