"""Writes and scrapes that continue throughout the upgrade."""

import itertools
import threading
import time

from ..cluster import PORTS, Cluster
from ..system import EstateError, Server, log, repeat
from .views import RESOURCES, get, query, verdict

SCRAPE_SECONDS = 5


class Writer:
    """Declares resources and sends samples through each node in turn, and records what was acknowledged."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.attempts = 0
        self.writing = threading.Lock()
        self.resources: set[str] = set()
        self.samples: set[str] = set()
        repeat(0.5, self._write)

    def _send(self, path: str, body: object, method: str = "POST") -> None:
        try:
            self.cluster.request(path, body, method, node=list(PORTS)[self.attempts % len(PORTS)])
        except EstateError:
            try:
                self.cluster.request(path, body, method)
            except EstateError as error:
                log(f"  no node accepted {error}")
                raise

    def _write(self) -> None:
        with self.writing:
            self.attempts += 1
            name = str(self.attempts)
            job = {"type": "SERVICE", "name": name, "labels": {"written": "yes"}, "check": {"push": {"ttl": "1d"}}}
            self._send(f"{RESOURCES}/job:{name}", job, "PUT")
            self._send(f"{RESOURCES}/job:{name}/observations", {"outcome": "ok"})
            self.resources.add(name)
            point = {"asDouble": self.attempts, "timeUnixNano": str(time.time_ns())}
            metrics = [{"name": "orders", "gauge": {"dataPoints": [point]}}]
            self._send("/api/v1/otlp/v1/metrics", {"resourceMetrics": [{"scopeMetrics": [{"metrics": metrics}]}]})
            self.samples.add(name)

    def report(self) -> bool:
        """Stops the writes."""
        self.writing.acquire()
        time.sleep(2)
        problems = [] if len(self.samples) == self.attempts else ["no node accepted some writes"]
        for node in PORTS:
            rows = self.cluster.json("get", node=node)
            healthy = {row["resource_id"] for row in rows if row["health_status"] == "HEALTHY"}
            problems += [f"{node} lost job:{name}" for name in self.resources if f"job:{name}" not in healthy]
            stored = set(samples(self.cluster, node, "orders").values())
            problems += [f"{node} lost sample {name}" for name in self.samples - stored]
        return verdict(f"Writes of a resource, a result and a sample, {len(self.samples)} of {self.attempts}", problems)


def samples(cluster: Cluster, node: str, metric: str) -> dict[float, str]:
    result = get(cluster, node, query(f"{metric}[1h]", time.time()))["data"]["result"]
    return {at: value for series in result for at, value in series["values"]}


class Exporter(Server):
    """A scrape target, of which every node must have a sample for each interval."""

    def __init__(self, cluster: Cluster, broken: set[str]) -> None:
        self.cluster = cluster
        super().__init__(lambda _path, _body: (200, f"payments_failing {int('payments' in broken)}\n"))

    def report(self, since: float) -> bool:
        problems = []
        for node in PORTS:
            times = [since, *sorted(at for at in samples(self.cluster, node, "payments_failing") if at > since)]
            for earlier, later in itertools.pairwise(times):
                missed = round((later - earlier) / SCRAPE_SECONDS) - 1
                if missed > 0:
                    problems.append(f"{node}: {missed} missed after {time.ctime(earlier)}")
            if times[-1] < time.time() - 2 * SCRAPE_SECONDS:
                problems.append(f"{node}: no recent sample")
        return verdict(f"{len(times) - 1} scrapes", problems)
