"""Runs the estate for hours: its faults follow each other, and every minute a node is killed, paused or restarted."""

import contextlib
import itertools
import json
import os
import random
import signal
import statistics
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import parts
from .cluster import PORTS, Cluster
from .company import Company
from .drill import Drill
from .load import Load
from .system import EstateError, Process, Server, component, log, repeat, wait_until

MIN_UPTIME = 0.9999
# This node is only paused, so that one process's usage covers the whole run.
PROTECTED = "n3"
# Short enough not to raise `BellwetherNodeDown`.
OUTAGE_SECONDS = 15
# Two of these within that time rightly raise an alert for a flapping link.
LINK_FAULTS, FLAP_SECONDS = {"switch", "firmware", "uplink", "host"}, 660
BROKER, BROKER_ADMIN = "pulsar://127.0.0.1:7460", "http://127.0.0.1:7461"
TOPIC = "persistent://public/default/infrastructure-status"
# The growth in the last quarter that counts as flat, in addition to 10 %. For memory and disk, it is about one
# memtable.
ALLOWANCES = {"memory, MiB": 16, "threads": 4, "open files": 16, "files on disk": 16, "disk, MiB": 32}


def add_subsystems(company: Company) -> None:
    """Adds what the demo leaves off: Pulsar, an objective, an action, queries and backups."""
    Process("pulsar", component("pulsar"), Path("pulsar").resolve(), 7460, 7461)
    wait_until("Pulsar to start", lambda: urllib.request.urlopen(f"{BROKER_ADMIN}/admin/v2/brokers/health", timeout=5))
    config, cli = company.config, company.cluster.cli
    config["sinks"] = [{"pulsar": {"url": BROKER, "admin_url": BROKER_ADMIN, "topic": TOPIC}}]
    config["alerts"]["objectives"] = [{"name": "load", "selector": "load=yes", "target_percent": 99.9, "period": "30d"}]
    webhook = {"url": Server(lambda _path, _body: (200, "ok")).url}
    config["actions"] = [
        {"name": "diagnose", "selector": "team=shop", "when": "critical", "mode": "auto", "webhook": webhook}
    ]
    company.after_start += [
        lambda: repeat(15, lambda: cli("query", "avg(bellwether_resource_duration_ms)", "--range", "1h")),
        lambda: repeat(900, lambda: cli("backup", "create", "backups")),
    ]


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


def disturb(cluster: Cluster, name: str, fault: str) -> None:
    log(f"{time.strftime('%T')} {fault} {name}")
    node = cluster.nodes[name]
    if fault == "pause":
        cluster.paused = name
        node.send(signal.SIGSTOP)
        time.sleep(OUTAGE_SECONDS)
        node.send(signal.SIGCONT)
        cluster.paused = None
    elif fault == "kill":
        node.kill()
        time.sleep(OUTAGE_SECONDS)
        node.start()
    else:
        cluster.restart(name)
    cluster.wait_until_redundant()


def report_usage(samples: list[dict[str, dict[str, float]]]) -> bool:
    print("| node | usage | median of each quarter | flat |\n|---|---|---|---|")
    verdicts, count = [], len(samples)
    # The nodes that restart trade shards, and usage with them, so only the cluster's mean shows their growth.
    groups = {PROTECTED: [PROTECTED], "mean": list(PORTS)}
    for (name, nodes), (metric, allowance) in itertools.product(groups.items(), ALLOWANCES.items()):
        values = [statistics.fmean(sample[node][metric] for node in nodes) for sample in samples]
        medians = [statistics.median(values[count * n // 4 : count * (n + 1) // 4]) for n in range(4)]
        verdicts.append(medians[3] <= medians[2] * 1.1 + allowance)
        print(f"| {name} | {metric} | {', '.join(f'{m:.0f}' for m in medians)} | {'yes' if verdicts[-1] else 'NO'} |")
    return all(verdicts)


def run(company: Company, names: list[str], minutes: int, checks: int, seed: int) -> bool:
    load, drill, cluster = Load(company, checks), Drill(company), company.cluster
    add_subsystems(company)
    parts.start(company, names)
    choices, done, samples = random.Random(seed), threading.Event(), []
    faults = sorted(company.faults.keys() - {"leader", "restart"})
    order = random.Random(seed)
    sequence = (fault for _ in itertools.count() for fault in order.sample(faults, len(faults)))

    def disturb_nodes() -> None:
        start = time.monotonic()
        for minute in range(1, minutes + 1):
            name = choices.choice(list(PORTS))
            disturb(cluster, name, "pause" if name == PROTECTED else choices.choice(["kill", "kill", "restart"]))
            if done.wait(start + 60 * minute - time.monotonic()):
                return
            samples.append({name: usage(cluster, name) for name in PORTS})
            Path("usage.json").write_text(json.dumps(samples))

    completed = True
    with ThreadPoolExecutor() as pool:
        nodes = pool.submit(disturb_nodes)
        try:
            for fault in itertools.takewhile(lambda _: not nodes.done(), sequence if faults else []):
                recent = {outage.name for outage in drill.outages if outage.repaired > time.time() - FLAP_SECONDS}
                if fault in LINK_FAULTS and recent & LINK_FAULTS:
                    continue
                # One failed round must not discard hours of other measurements.
                try:
                    drill.run_round(fault, hold=30)
                except EstateError as error:
                    log(f"The round `{fault}` failed: {error}")
                    completed = False
            nodes.result()
        finally:
            done.set()
            paged = drill.report()
    verdicts = [completed, paged, load.report(MIN_UPTIME), report_usage(samples)]
    print(cluster.cli("events", "verify", "--pulsar", BROKER, "--admin-url", BROKER_ADMIN))
    return all(verdicts)
