"""Compares what every node returns before and after a step."""

import json
import re
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from ..cluster import PORTS, Cluster, url
from ..system import EstateError, Json, log

RESOURCES = "/api/v1/infrastructure/resources"


@dataclass(frozen=True)
class View:
    """A route that shows stored state. It must contain `marker`, so that two empty responses do not pass."""

    path: str
    marker: str
    # The keys that change by themselves, separated by spaces.
    volatile: str = ""
    # Whether its lists may gain entries.
    grows: bool = False

    def differences(self, old: Any, new: Any, at: str = "") -> Iterator[str]:
        """Yields what was lost or changed. New keys are allowed, because a new version adds some."""
        if isinstance(old, dict) and isinstance(new, dict):
            for key in sorted(old.keys() - set(self.volatile.split())):
                yield from self.differences(old[key], new.get(key), f"{at}.{key}")
        elif isinstance(old, list) and isinstance(new, list) and self.grows:
            lost = (entry for entry in old if all(any(self.differences(entry, other)) for other in new))
            yield from (f"{at} lost {entry}" for entry in lost)
        elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
            for n, entry in enumerate(old):
                yield from self.differences(entry, new[n], f"{at}[{n}]")
        elif old != new:
            yield f"{at} was {old!s:.200}, is {new!s:.200}"


def get(cluster: Cluster, node: str, path: str) -> Any:
    """Reads from one node, and retries a 503 as a client should."""
    request = urllib.request.Request(url(node) + path, headers={"Authorization": f"Bearer {cluster.token}"})
    for _ in range(5):
        try:
            with urllib.request.urlopen(request, timeout=60) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            problem = f"{path} on {node}: {error}: {error.read().decode()}"
            if error.code != 503:
                break
            log(f"  retrying {problem}")
            time.sleep(1)
    raise EstateError(problem)


def query(expression: str, at: float) -> str:
    return f"/api/v1/query?{urlencode({'query': expression, 'time': int(at)})}"


def verdict(subject: str, problems: list[str]) -> bool:
    print(f"{subject}: {f'FAILED ({len(problems)})' if problems else 'ok'}", *problems[:20], sep="\n  ")
    return not problems


class Snapshot:
    def __init__(self, cluster: Cluster, views: dict[str, View]) -> None:
        self.cluster = cluster
        self.views = views
        # More recent samples may still be on their way.
        self.until = time.time() - 15
        self.before = self.read("n1")
        self.audit_logs = cluster.cli("audit", "verify", "-o", "json")
        self.samples = self.read_samples("n1")

    def read(self, node: str) -> Json:
        state = {}
        for name, view in self.views.items():
            # Links and paths name the node that responds.
            text = json.dumps(get(self.cluster, node, view.path))
            body = json.loads(re.sub(r"/n\d/", "/n1/", text.replace(url(node), url("n1"))))
            # The totals of uptime depend on the time of the request.
            state[name] = body["timeline"] if view.path.endswith("/timeline") else body
        return state

    def read_samples(self, node: str) -> set[str]:
        result = get(self.cluster, node, query('{__name__=~".+"}[1h]', self.until))["data"]["result"]
        return {f"{sorted(series['metric'].items())} {sample}" for series in result for sample in series["values"]}

    def report(self, step: str, *changes: dict[str, str]) -> bool:
        """`changes` have the keys of each view that the step is documented to change."""
        after = {node: self.read(node) for node in PORTS}
        Path(f"{step}.json").write_text(json.dumps({"before": self.before} | after))
        problems = [] if self.samples else ["no sample was stored"]
        for name, view in self.views.items():
            old = self.before[name]
            if view.marker not in json.dumps(old):
                problems.append(f"{name}: `{view.marker}` was never stored")
            lenient = replace(view, volatile=" ".join([view.volatile, *(keys.get(name, "") for keys in changes)]))
            problems += sorted({text for node in PORTS for text in lenient.differences(old, after[node][name], name)})
        Path("audit.json").write_text(self.audit_logs)
        for node in PORTS:
            self.cluster.cli("audit", "verify", "--known", "audit.json", node=node)
            samples = self.read_samples(node)
            if lost := self.samples - samples:
                problems.append(f"{node} lost {len(lost)} samples, such as {min(lost)}")
            if any("('job', 'removed')" in sample for sample in samples):
                problems.append(f"{node} has a deleted series")
        subject = f"After the {step}, {len(self.views)} kinds of state and {len(self.samples)} samples on each node"
        return verdict(subject, problems)
