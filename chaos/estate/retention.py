"""Runs one node through many days by stepping its clocks, and checks each day what it has retained and deleted."""

import contextlib
import ctypes
import json
import math
import os
import re
import statistics
import struct
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from . import system
from .cluster import Cluster
from .company import Company
from .system import EstateError, Process, UnavailableError, log, wait_until

# The growth that counts as flat, in addition to 10 %. For memory and disk, it is about one memtable.
ALLOWANCES = {"memory, MiB": 16, "threads": 4, "open files": 16, "files on disk": 16, "disk, MiB": 32}
MINUTE, HOUR, DAY = 60, 3600, 86400
URL = "http://127.0.0.1:7620"
API, INFRASTRUCTURE = "/api/v1", "/api/v1/infrastructure"
REPORT = f"{INFRASTRUCTURE}/resources/service:keys/observations"
# The times of day that the clock steps to, and those at which data is checked: on both sides of each retention.
CHECKS = [6 * MINUTE, 50 * MINUTE, 2 * HOUR, 22 * HOUR]
STEPS = sorted({*CHECKS, *range(0, DAY, 2 * HOUR)})
# The days after the last regular one, for the retentions of 90 and 400 days.
LATER = [70, 200, 380, 410]
FUTEX_WAIT_BITSET_PRIVATE, SIGSETXID = "0x89", 33
# Daily amounts that exceed the limits by number before day 30.
INCIDENTS, RUNS = 400, 40
SERIES = 3


def mappings(pid: int | str) -> list[tuple[int, int, str]]:
    rows = [line.replace("-", " ", 1).split() for line in Path(f"/proc/{pid}/maps").read_text().splitlines()]
    return [(int(row[0], 16), int(row[1], 16), row[-1]) for row in rows]


class Clock:
    """The wall, monotonic and boot clocks of a process. They step together, so each step is confirmed time."""

    def __init__(self) -> None:
        libraries = [path for part in ["", "*/"] for path in Path("/usr").glob(f"lib*/{part}faketime/*MT.so.1")]
        if not libraries:
            raise UnavailableError("libfaketime is missing; install it with: apt-get install faketime")
        self.library, self.offset = libraries[0].resolve(), 0
        self.launcher = ["env", f"LD_PRELOAD={self.library}", "FAKETIME_TIMESTAMP_FILE=clock", "FAKETIME_NO_CACHE=1"]
        self.launcher.append("FAKETIME_DONT_FAKE_MONOTONIC=0")
        self.step(0)

    def attach(self, pid: int) -> None:
        """Redirects the boot clock, which rustix reads through its own pointer into the vDSO, bypassing libc."""

        def base(process: int | str, name: object) -> int:
            return next(start for start, _, path in mappings(process) if path == str(name))

        own = ctypes.cast(ctypes.CDLL("linux-vdso.so.1")["__vdso_clock_gettime"], ctypes.c_void_p).value or 0
        real = struct.pack("P", own - base("self", "[vdso]") + base(pid, "[vdso]"))
        symbol = system.run("nm", "-D", self.library).partition(" T clock_gettime\n")[0].split()[-1]
        regions, binary = mappings(pid), str(Path(f"/proc/{pid}/exe").readlink())
        data = max(n for n, (_, _, path) in enumerate(regions) if path == binary)
        start, end = regions[data][0], regions[data + 1][1]
        with open(f"/proc/{pid}/mem", "r+b", buffering=0) as memory:
            memory.seek(start)
            statics = memory.read(end - start)
            if statics.count(real) != 1:
                raise UnavailableError("cannot redirect the boot clock: expected one pointer to clock_gettime")
            memory.seek(start + statics.index(real))
            memory.write(struct.pack("P", base(pid, self.library) + int(symbol, 16)))

    def step(self, seconds: float) -> None:
        self.offset += round(seconds)
        Path("clock.next").write_text(f"+{self.offset}\n")
        Path("clock.next").replace("clock")

    def now(self) -> float:
        return time.time() + self.offset


def wake_disk_monitor(pid: int) -> None:
    """Ends the wait of the thread that flushes old memtables. libfaketime leaves its deadline decades ahead."""
    task = next(one for one in Path(f"/proc/{pid}/task").iterdir() if (one / "comm").read_text() == "disk-space\n")
    call = (task / "syscall").read_text().split()
    if call[2:3] == [FUTEX_WAIT_BITSET_PRIVATE] and (deadline := int(call[4], 16)):
        with open(task / "mem", "r+b", buffering=0) as memory:
            memory.seek(deadline)
            memory.write(bytes(8))
        # glibc handles and ignores this signal, so the thread only reads its deadline again.
        ctypes.CDLL(None).tgkill(pid, int(task.name), SIGSETXID)


@dataclass(frozen=True)
class Kind:
    """Data that is created each midnight with the name `day-N`. `read` returns a text with the remaining names."""

    name: str
    read: Callable[[], str]
    seconds: float = math.inf
    # How long the deletion may lag: tokens wait for the next token, and samples for the rest of their day.
    lag: float = 0
    # For a limit by number: how many days' data fits.
    days: float = math.inf


def is_rejected(status: int, path: str, body: object = None, key: str = "") -> bool:
    """Sends a request, which must either succeed or fail with `status`."""
    headers = {"Content-Type": "application/json", "Idempotency-Key": key} if body else {}
    data = json.dumps(body).encode() if body else None
    try:
        urllib.request.urlopen(urllib.request.Request(URL + path, data, headers), timeout=5).close()
    except urllib.error.HTTPError as error:
        if error.code != status:
            raise
        return True
    return False


class Run:
    def __init__(self, company: Company) -> None:
        self.company, self.clock = company, Clock()
        self.cli = partial(system.run, *self.clock.launcher, company.cluster.binary, "--server", URL)
        self.start = (time.time() // DAY + 2) * DAY
        self.created: dict[int, float] = {}
        self.watches: dict[str, str] = {}
        self.keys: list[str] = []
        self.expired: dict[str, int] = {}
        self.failures: dict[str, str] = {}

    def start_node(self) -> None:
        company, cluster = self.company, self.company.cluster
        route = company.config["alerts"]["route"] | {"group_wait": "0s"}
        # To the node, each step is a stall, about which it alerts the monitoring team.
        route["routes"].insert(0, {"matchers": ['team=~"none|monitoring"'], "receiver": "none", "group_by": ["team"]})
        config: system.Json = {
            "node": {"name": "n1", "data_dir": "n1"},
            "cluster": {"shards": 2},
            "listen": {"http": URL.removeprefix("http://"), "grpc": "127.0.0.1:0", "peer": "127.0.0.1:0"},
            "resources": [],
            "alerts": {"route": route, "receivers": [*company.config["alerts"]["receivers"], {"name": "none"}]},
            "history": {"rollups": [{"after": "7d", "every": "1h"}]},
            "analysis": {"series": [{"name": "orders", "expr": 'sum(orders{shop="0"})'}]},
            "status_pages": [{"name": "shop", "selector": "team=shop"}],
            "actions": [{"name": "plan", "selector": "team=none", "command": {"path": "/bin/true"}}],
        }
        config["actions"][0] |= {"max_per_hour": 100, "max_share": "100%"}
        for team, name in [("shop", "shop"), ("shop", "keys"), *(("none", f"job-{n}") for n in range(RUNS))]:
            company.resource(team, "SERVICE", name, failures=1, check={"push": {"ttl": "4h"}})
        Path("n1.yaml").write_text(json.dumps(config, indent=2))
        cluster.nodes["n1"] = Process("n1", *self.clock.launcher, cluster.binary, "run", "--config", "n1.yaml")
        wait_until("the node to start", lambda: self.request("/readyz"), 20)
        self.clock.attach(cluster.nodes["n1"].child.pid)
        # libfaketime's boot clock counts from 1970. After that jump, the node takes an hour to accept its wall clock.
        for _ in range(3):
            self.clock.step(2 * HOUR)
            time.sleep(1)

    def request(self, path: str, body: object = None) -> str:
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(URL + path, data, {"Content-Type": "application/json"})
        try:
            with urllib.request.urlopen(request, timeout=30) as response:
                return str(response.read().decode())
        except urllib.error.HTTPError as error:
            raise EstateError(f"{path}: {error}: {error.read().decode()}") from error

    def get(self, path: str, **query: object) -> Any:
        return json.loads(self.request(f"{API}/{path}?{urllib.parse.urlencode(query)}"))

    def create(self, day: int) -> None:
        name, resources = f"day-{day}", self.company.config["resources"]
        self.created[day] = self.start + day * DAY
        resources[1]["labels"]["version"] = name
        Path(f"{name}.yaml").write_text(json.dumps({"resources": resources}))
        self.cli("config", "apply", "--replace-file", f"{name}.yaml")
        with urllib.request.urlopen(f"{URL}{INFRASTRUCTURE}/resources", timeout=5) as response:
            self.watches[name] = f"{INFRASTRUCTURE}/watch?cursor={response.headers['Bellwether-Cursor']}"
        is_rejected(422, REPORT, {"outcome": "ok"}, name)
        self.keys.append(name)
        self.report_results()
        self.request(f"{INFRASTRUCTURE}/resources/service:shop/observations", {"outcome": "critical", "message": name})
        self.request(f"{API}/actions/plan/runs", {"selector": "team=none", "comment": name, "by": "estate"})
        self.cli("silence", "add", f"day={name}", "--for", "1h", "--by", "estate")
        self.cli("maintenance", "add", name, "service:keys", "--for", "1h", "--yes")
        self.cli("token", "create", "--role", "viewer", "--expires-in", "49h", name)
        self.request(f"{API}/agent-tokens", {"expires_in": "1h", "labels": {"day": name}})
        self.request(f"{API}/status-pages/shop/incidents", {"title": name, "message": "Fixed.", "state": "resolved"})
        self.post_alerts(day, DAY)

    def post_alerts(self, day: int, seconds: int) -> None:
        """The alerts must be resolved explicitly, because each stall extends the time for posting them again."""
        end = time.strftime("%FT%TZ", time.gmtime(self.clock.now() + seconds))
        alerts = [{"labels": {"alertname": f"day-{day}-{n}", "team": "none"}, "endsAt": end} for n in range(INCIDENTS)]
        self.request("/api/v2/alerts", alerts)

    def report_results(self) -> None:
        ids = [f"service:{resource['name']}" for resource in self.company.config["resources"]]
        self.request(f"{INFRASTRUCTURE}/observations", [{"resource_id": one, "outcome": "ok"} for one in ids])

    def send_samples(self, day: int, end: int) -> None:
        """Sends two hours of samples, one per minute, to series that are new each day."""
        points = [
            {
                "asDouble": at // MINUTE % 60,
                "timeUnixNano": str(int(self.created[day] + at + 30) * 10**9),
                "attributes": [
                    {"key": key, "value": {"stringValue": value}}
                    for key, value in [("day", f"day-{day}"), ("shop", str(shop))]
                ],
            }
            for shop in range(SERIES)
            for at in range(end - 2 * HOUR, end, MINUTE)
        ]
        metrics = [{"name": "orders", "gauge": {"dataPoints": points}}]
        self.request(f"{API}/otlp/v1/metrics", {"resourceMetrics": [{"scopeMetrics": [{"metrics": metrics}]}]})

    def samples(self, condition: str) -> str:
        """Returns the days whose number of samples meets the condition. The current day is still incomplete."""
        days = self.get("query", query=f"sum by (day) (count_over_time(orders[500d])) {condition}")
        return f"{days} day-{max(self.created)}"

    def resumable_watches(self) -> str:
        self.watches = {name: path for name, path in self.watches.items() if not is_rejected(410, path)}
        return str(list(self.watches))

    def used_keys(self) -> str:
        self.keys = [key for key in self.keys if is_rejected(422, REPORT, {"outcome": "ok", "message": "other"}, key)]
        return str(self.keys)

    def kinds(self) -> list[Kind]:
        def read(path: str) -> Callable[[], str]:
            return partial(self.request, path)

        return [
            Kind("events", read(f"{INFRASTRUCTURE}/resources/service:shop/events?limit=1000"), 7 * DAY),
            Kind("changes for watches", self.resumable_watches, HOUR),
            Kind("idempotency keys", self.used_keys, 10 * MINUTE),
            Kind("uptime", read(f"{API}/uptime/service:shop/timeline?since=400d"), 400 * DAY + HOUR, 2 * HOUR),
            Kind("raw samples", partial(self.samples, f"== {SERIES * 22 * 60}"), 8 * DAY),
            Kind("all samples", partial(self.samples, f">= {SERIES * 22 * 2}"), 30 * DAY + 21 * HOUR, HOUR * 2),
            Kind("series", lambda: f"{self.get('label/day/values')} day-{max(self.created)}", 30 * DAY, DAY),
            Kind("open incidents", read(f"{API}/incidents?open=true"), 30 * MINUTE, 2 * HOUR),
            Kind("silences", read("/api/v2/silences"), 5 * DAY + HOUR),
            Kind("maintenance windows", read(f"{INFRASTRUCTURE}/maintenance"), days=10_000),
            Kind("tokens", read(f"{API}/tokens"), 49 * HOUR, 23 * HOUR),
            Kind("enrolment tokens", read(f"{API}/agent-tokens"), HOUR),
            Kind("status page incidents", read(f"{API}/status-pages"), 90 * DAY),
            Kind("configuration versions", read(f"{API}/config/history"), days=20),
        ]

    def check_kind(self, kind: Kind) -> str:
        text, now = kind.read(), self.clock.now()
        found = {int(day) for day in re.findall(r"day-(\d+)", text)}
        ages = {day: now - at for n, (day, at) in enumerate(reversed(self.created.items())) if n < kind.days}
        missing = {day for day, age in ages.items() if age < kind.seconds} - found
        overdue = found - {day for day, age in ages.items() if age < kind.seconds + kind.lag}
        self.expired[kind.name] = len(self.created) - len(found)
        return (
            f"missing days {sorted(missing)}, overdue days {sorted(overdue)} in {text[:900]}"
            if missing or overdue
            else ""
        )

    def check_numbered(self, path: str, daily: int, limit: int) -> str:
        """Checks that the oldest of the last `limit` records exists, and that the one before it does not."""
        page = self.get(path, limit=1)
        last = int((page if isinstance(page, list) else page["items"])[0]["id"])
        self.expired[path] = max(0, last - limit)
        if last < daily * len(self.created):
            return f"only {last} were created"
        self.get(f"{path}/{self.expired[path] + 1}")
        is_deleted = last <= limit or is_rejected(404, f"{API}/{path}/{last - limit}")
        return "" if is_deleted else f"{last - limit} of {last} is overdue"

    def check_coverage(self) -> str:
        own = self.get("coverage", resource_id="service:job-0", since="30d")
        due = min(30 * DAY, self.clock.now() - self.start) / (4 * HOUR)
        return "" if own["ok"] == own["expected"] and abs(own["ok"] - due) <= 2 else f"{due:.0f} were due: {own}"

    def check_page(self, day: int) -> str:
        titles = [one.title for one in self.company.chat.messages if re.search(rf"day-{day}\b", one.title + one.text)]
        return "" if len(titles) == 1 else f"expected one notification, got {titles}"

    def expect(self, name: str, check: Callable[[], str]) -> None:
        """Records the first problem that a check still returns after the node has had time to react to the step."""
        deadline = time.monotonic() + (0 if name in self.failures else 10)
        while True:
            try:
                problem = check()
            except (EstateError, OSError) as error:
                problem = str(error)
            if not problem or time.monotonic() > deadline:
                break
            self.clock.step(2)
            time.sleep(0.15)
        self.expired.setdefault(name, 0)
        if problem and name not in self.failures:
            self.failures[name] = f"on day {(self.clock.now() - self.start) / DAY:.2f}: {problem}"
            log(f"{name}: {self.failures[name]}")

    def step_to(self, day: int, at: int) -> None:
        self.clock.step(self.start + day * DAY + at + 1 - self.clock.now())
        time.sleep(0.12)
        if self.created:
            wait_until("the node to accept writes", lambda: self.request(REPORT, {"outcome": "ok"}) is not None, 20)

    def run_day(self, day: int) -> None:
        for at in STEPS:
            self.step_to(day, at)
            if not at:
                self.create(day)
            elif at % HOUR == 0:
                self.report_results()
                self.send_samples(day, at)
            if at == 12 * HOUR:
                wake_disk_monitor(self.company.cluster.nodes["n1"].child.pid)
            if at == CHECKS[1]:
                self.expect("notifications", partial(self.check_page, day))
                self.post_alerts(day, -1)
            if at in CHECKS:
                for kind in self.kinds():
                    self.expect(kind.name, partial(self.check_kind, kind))
            time.sleep(0.05)
        # The newest incident, and the 10,000 before it.
        self.expect("incidents", partial(self.check_numbered, "incidents", INCIDENTS, 10_001))
        self.expect("action-runs", partial(self.check_numbered, "action-runs", RUNS, 1_000))


def usage(cluster: Cluster, name: str) -> dict[str, float]:
    process = Path(f"/proc/{cluster.nodes[name].child.pid}")
    resident = int((process / "statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    sizes = []
    for directory, _, files in os.walk(name):
        for file in files:
            with contextlib.suppress(FileNotFoundError):
                sizes.append(Path(directory, file).stat().st_blocks * 512)
    threads, descriptors = (len(os.listdir(process / kind)) for kind in ["task", "fd"])
    return dict(zip(ALLOWANCES, [resident / 2**20, threads, descriptors, len(sizes), sum(sizes) / 2**20], strict=True))


def report_usage(samples: list[dict[str, float]]) -> bool:
    """Compares the last five days with the five before."""
    print("| usage | median of each five days | flat |\n|---|---|---|")
    verdicts = []
    for metric, allowance in ALLOWANCES.items():
        values = [sample[metric] for sample in samples]
        medians = [statistics.median(values[n : n + 5]) for n in range(len(values) % 5, len(values), 5)]
        verdicts.append(medians[-1] <= medians[-2] * 1.1 + allowance)
        print(f"| {metric} | {', '.join(f'{m:.0f}' for m in medians)} | {'yes' if verdicts[-1] else 'NO'} |")
    return all(verdicts)


def run(company: Company, days: int) -> bool:
    if days < 40:
        raise EstateError("--days must be at least 40, because usage grows for the first 30")
    test, samples = Run(company), []
    test.start_node()
    for day in range(days + 1):
        test.run_day(day)
        test.expect("coverage", test.check_coverage)
        samples.append(usage(company.cluster, "n1"))
        log(f"day {day}: " + "; ".join(f"{metric} {value:.0f}" for metric, value in samples[-1].items()))
    for later in LATER:
        # The resources are stale after the gap. Let those alerts resolve first.
        for hour in range(-4, 0):
            test.step_to(days + later, hour * HOUR)
            test.report_results()
            time.sleep(0.5)
        test.run_day(days + later)
    print("| data | expired | result |\n|---|---|---|")
    for name, count in test.expired.items():
        print(f"| {name} | {count or ''} | {test.failures.get(name, 'correct')} |")
    return report_usage(samples) and not test.failures
