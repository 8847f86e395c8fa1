"""The monitor, and its own faults."""

from ..cluster import PORTS
from ..company import Company, Fault, Page


def start(company: Company) -> None:
    cluster = company.cluster
    cluster.start(company.config)

    def start_stopped() -> None:
        for node in cluster.nodes.values():
            if not node.is_running():
                node.start()
        cluster.wait_until_redundant()

    company.faults["leader"] = Fault(
        "The Bellwether node that sends notifications is killed",
        Page("monitoring", r"\bn\d\b", "respond"),
        lambda: cluster.nodes[cluster.leader()].kill(),
        start_stopped,
    )
    company.faults["restart"] = Fault(
        "Bellwether's nodes restart one at a time",
        None,
        lambda: list(map(cluster.restart, PORTS)),
        cluster.wait_until_redundant,
    )
