"""Follows docs/operate/backup.md after the loss of all disks."""

import shutil
import time
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

from ..cluster import PORTS, Cluster
from ..company import Company
from ..system import log, run, wait_until
from .state import sign_in
from .views import Snapshot, get, query

# A restore starts a new incarnation, which gives the events new ids.
CHANGES = {"events": "clusterincarnation event_id id"}
# The new version also ends acknowledgements, so that the outages that continue page again.
ACKNOWLEDGEMENTS = {"alerts": "acknowledgedBy muted"} | {
    view: "acknowledged_by muted state" for view in ["incident", "incidents", "notes"]
}


def restore(cluster: Cluster, backups: str, binary: Path) -> None:
    log(f"{time.strftime('%T')} Restoring {backups} with {binary}")
    for node in cluster.nodes.values():
        node.kill()
    for name in PORTS:
        shutil.rmtree(f"{name}/data")
    cluster.binary = binary
    cluster.binaries.clear()
    run(binary, "backup", "verify", backups)
    start = time.time()
    run(*cluster.command("n1"), "backup", "restore", backups, "--config", "n1/bellwether.yaml")
    for name in PORTS:
        cluster.launch(name)
        wait_until("n1 to start", lambda: cluster.request("/readyz", node="n1"))
    cluster.wait_until_redundant()

    def have_samples() -> bool:
        return not any(get(cluster, name, query("up", start)).get("warnings") for name in PORTS)

    wait_until("the samples to be copied", have_samples)
    print(f"Restored three nodes in {time.time() - start:.0f} s")
    agents = ['node_load1{instance=~".*berlin"}', 'node_load1{instance=~".*paris"}']
    wait_for_samples(cluster, ["pushed_bytes", "payments_failing", "own", "tills", *agents], start)


def wait_for_samples(cluster: Cluster, metrics: list[str], since: float) -> None:
    def has_samples(metric: str) -> bool:
        return bool(get(cluster, "n1", query(f"timestamp({metric}) > {since}", time.time()))["data"]["result"])

    for metric in metrics:
        wait_until(f"new samples of {metric}", partial(has_samples, metric), 90)


def use(company: Company, snapshot: Snapshot) -> None:
    """Fails unless the stored keys and passwords work, which no route shows."""
    cluster = company.cluster
    cluster.request(urlsplit(snapshot.before["ping URL"]["ping_url"]).path)
    for receiver in ["added", "own"]:
        cluster.cli("receiver", "test", receiver)
    cluster.cli("incident", "get", 1, token=company.tokens["reader"])
    sign_in(company)
