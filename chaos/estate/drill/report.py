"""The results of a run, as JSON and as Markdown."""

import json
import math
import statistics
from collections import Counter, defaultdict
from dataclasses import asdict, dataclass, field
from pathlib import Path

from .verdict import Count


@dataclass
class Result:
    """The outcome of one round."""

    round: str
    kind: str
    start: float
    # The time to the cluster's first page, by outage and channel.
    seconds: dict[str, float] = field(default_factory=dict)
    # By the value of a `Count`.
    findings: dict[str, list[str]] = field(default_factory=dict)

    def failures(self) -> list[str]:
        return [f"{name}: {text}" for name, texts in self.findings.items() if Count(name).is_failure for text in texts]


@dataclass
class Report:
    results: list[Result]
    # The seed, what was left out, and the verdict on the Pulsar topic.
    notes: list[str]

    def save(self) -> None:
        Path("results.json").write_text(json.dumps(asdict(self), indent=2))
        Path("results.md").write_text(f"{self}\n")

    @classmethod
    def load(cls, paths: list[Path]) -> Report:
        runs = [json.loads(path.read_text()) for path in paths]
        results = [Result(**result) for run in runs for result in run["results"]]
        return cls(results, [note for run in runs for note in run["notes"]])

    def has_passed(self) -> bool:
        return bool(self.results) and not any(result.failures() for result in self.results)

    def __str__(self) -> str:
        by_kind = defaultdict(list)
        by_outage = defaultdict(list)
        for result in self.results:
            by_kind[result.kind].append(result)
            for outage, seconds in result.seconds.items():
                by_outage[outage].append(seconds)
        times = ["pages", "median s", "p95 s", "max s"]
        outages = [[name, *summarize(seconds)] for name, seconds in sorted(by_outage.items())]
        kinds = [[name, *totals(results)] for name, results in [*sorted(by_kind.items()), ("all", self.results)]]
        sections = [
            table(["outage", *times], outages),
            table(["fault of the monitor", "rounds", *times, *(count.value for count in Count)], kinds),
            "\n".join(f"- `{result.round}` {text}" for result in self.results for text in result.failures()),
            "\n".join(self.notes),
        ]
        return "\n\n".join(filter(None, sections))


def summarize(seconds: list[float]) -> list[str]:
    """Returns the count, the median, the 95th percentile by nearest rank, and the maximum."""
    if not seconds:
        return ["0", "", "", ""]
    p95 = sorted(seconds)[math.ceil(0.95 * len(seconds)) - 1]
    return [f"{value:.0f}" for value in [len(seconds), statistics.median(seconds), p95, max(seconds)]]


def totals(results: list[Result]) -> list[str]:
    counts = Counter(name for result in results for name, texts in result.findings.items() for _ in texts)
    seconds = [value for result in results for value in result.seconds.values()]
    return [str(len(results)), *summarize(seconds), *(str(counts[count.value]) for count in Count)]


def table(header: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [header, ["---"] * len(header), *rows])
