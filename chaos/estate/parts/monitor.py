"""The monitor, and its own faults. Each fault is a context manager that is given the node to affect."""

import copy
import re
import signal
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from enum import Enum
from functools import partial
from pathlib import Path

from .. import regions
from ..cluster import PORTS
from ..company import Company, Fault, Page
from ..regions import Cut
from ..system import ISOLATED, UnavailableError


class Kind(Enum):
    LINK = "link"
    REGION = "region"
    QUORUM = "quorum"
    RECEIVER = "receiver"
    CLOCK = "clock"
    STORE = "history store"
    CONFIGURATION = "configuration"
    UPGRADE = "upgrade"


@dataclass(frozen=True)
class MonitorFault:
    kind: Kind
    apply: Callable[[Company, str], AbstractContextManager[None]]
    # The alert about the monitor that a long fault must raise, and those that it may, without the prefix `Bellwether`.
    alert: str = ""
    optional: tuple[str, ...] = ()
    # True if the cluster cannot page while it lasts.
    blocks: bool = False
    needs_regions: bool = False

    def is_available(self, company: Company) -> bool:
        if self.kind is Kind.STORE:
            return company.store is not None
        if self.kind is Kind.CLOCK:
            return bool(company.cluster.launchers)
        return ISOLATED or not self.needs_regions


def others(node: str) -> list[str]:
    """Returns the other nodes, starting with the next one."""
    names = list(PORTS)
    index = names.index(node)
    return names[index + 1 :] + names[:index]


@contextmanager
def dropping(*cuts: Cut) -> Iterator[None]:
    with ExitStack() as stack:
        for cut in cuts:
            cut.cut()
            stack.callback(cut.heal)
        yield


@contextmanager
def avoiding(company: Company, node: str) -> Iterator[None]:
    company.cluster.unreachable.add(node)
    yield
    company.cluster.unreachable.discard(node)


def cut_link(_: Company, node: str) -> AbstractContextManager[None]:
    return dropping(regions.link(node, others(node)[0]))


@contextmanager
def cut_peers(company: Company, node: str) -> Iterator[None]:
    with avoiding(company, node), dropping(*(regions.link(node, other) for other in others(node))):
        yield


@contextmanager
def cut_region(company: Company, node: str) -> Iterator[None]:
    with avoiding(company, node), dropping(regions.region(node)):
        yield


def cut_all_links(_company: Company, _node: str) -> AbstractContextManager[None]:
    return dropping(*(regions.link(*ends) for ends in regions.ROUND_TRIP_MS))


@contextmanager
def kill(company: Company, node: str) -> Iterator[None]:
    company.cluster.nodes[node].kill()
    yield
    company.cluster.nodes[node].start()


@contextmanager
def kill_two(company: Company, node: str) -> Iterator[None]:
    with kill(company, node), kill(company, others(node)[0]):
        yield


@contextmanager
def freeze(company: Company, node: str) -> Iterator[None]:
    with avoiding(company, node):
        company.cluster.nodes[node].send(signal.SIGSTOP)
        yield
        company.cluster.nodes[node].send(signal.SIGCONT)


def cut_chat(count: int, company: Company, node: str) -> AbstractContextManager[None]:
    nodes = [node, *others(node)][:count]
    return dropping(*(regions.route(name, company.chat.server.server_port) for name in nodes))


def set_clock(node: str, offset: str) -> None:
    # The node may read the file at any time.
    Path("clock.next").write_text(offset)
    Path("clock.next").replace(f"{node}.clock")


def prepare_clocks(company: Company) -> None:
    """Makes the nodes' wall clocks adjustable, if libfaketime is installed. Must run before they start."""
    libraries = [path for part in ["", "*/"] for path in Path("/usr").glob(f"lib*/{part}faketime/*MT.so.1")]
    if not libraries:
        return
    for node in PORTS:
        set_clock(node, "+0")
        settings = [f"TIMESTAMP_FILE={Path.cwd() / node}.clock", "CACHE_DURATION=1", "DONT_FAKE_MONOTONIC=1"]
        company.cluster.launchers[node] = ["env", f"LD_PRELOAD={libraries[0]}", *(f"FAKETIME_{s}" for s in settings)]


@contextmanager
def shift_clock(offset: str, _: Company, node: str) -> Iterator[None]:
    set_clock(node, offset)
    yield
    set_clock(node, "+0")


@contextmanager
def stop_store(number: signal.Signals, company: Company, _: str) -> Iterator[None]:
    if not (store := company.store):
        raise UnavailableError("the part `history` was left out")
    store.send(number)
    yield
    if number == signal.SIGSTOP:
        store.send(signal.SIGCONT)
    else:
        store.child.wait()
        store.start()


@contextmanager
def reconfigure(company: Company, _: str) -> Iterator[None]:
    """Edits every resource, source, scrape job and rule, and the routes, but not who is paged for what."""
    config = copy.deepcopy(company.config)
    config["defaults"]["timeout"] = "3s"
    for declared in config["resources"] + config["sources"]:
        declared["labels"] = declared["labels"] | {"edited": "true"}
    for job in config.get("history", {}).get("scrape_configs", []):
        job["scrape_timeout"] = "4s"
    for group in config["alerts"].get("rule_groups", []):
        group["rules"].insert(0, {"alert": "Never", "expr": "up > 1"})
    config["alerts"]["route"]["routes"].insert(0, {"matchers": ["team=new"], "receiver": "unrouted"})
    company.cluster.reconfigure(config)
    yield
    company.cluster.reconfigure(company.config)


@contextmanager
def drift(company: Company, node: str) -> Iterator[None]:
    """Gives one node a file that would send the pages of the shop and of the person on call elsewhere."""
    file = Path(node, "bellwether.yaml")
    file.write_text(re.sub("receiver: (shop|support-duty)", "receiver: unrouted", file.read_text()))
    company.cluster.cli("config", "reload", check=False)
    yield
    company.cluster.reconfigure(company.config)


@contextmanager
def restart(company: Company, node: str) -> Iterator[None]:
    """The steps of an upgrade, with the same binary: no earlier release accepts the estate's configuration."""
    for name in [node, *others(node)]:
        with avoiding(company, name):
            company.cluster.restart(name)
    yield


FAULTS = {
    "link": MonitorFault(Kind.LINK, cut_link, "LinkDown", needs_regions=True),
    "two-links": MonitorFault(Kind.LINK, cut_peers, "NodeDown", ("AlertingDown",), needs_regions=True),
    "partition": MonitorFault(
        Kind.REGION, cut_region, "NodeDown", ("AlertingDown", "MostChecksFailing"), needs_regions=True
    ),
    "kill": MonitorFault(Kind.REGION, kill, "NodeDown"),
    "freeze": MonitorFault(Kind.REGION, freeze, "NodeDown"),
    "kill-two": MonitorFault(Kind.QUORUM, kill_two, "AlertingDown", blocks=True),
    "all-links": MonitorFault(Kind.QUORUM, cut_all_links, "AlertingDown", blocks=True, needs_regions=True),
    "route": MonitorFault(Kind.RECEIVER, partial(cut_chat, 1), needs_regions=True),
    "two-routes": MonitorFault(Kind.RECEIVER, partial(cut_chat, 2), needs_regions=True),
    "all-routes": MonitorFault(
        Kind.RECEIVER,
        partial(cut_chat, 3),
        optional=("ReceiverFailing", "AlertsUndelivered"),
        blocks=True,
        needs_regions=True,
    ),
    # Nodes treat differences of more than five minutes in another way.
    "ahead": MonitorFault(Kind.CLOCK, partial(shift_clock, "+4m"), "ClockSkew"),
    "behind": MonitorFault(Kind.CLOCK, partial(shift_clock, "-4m"), "ClockSkew"),
    "far-ahead": MonitorFault(Kind.CLOCK, partial(shift_clock, "+2h"), "ClockSkew"),
    "far-behind": MonitorFault(Kind.CLOCK, partial(shift_clock, "-30m"), "ClockSkew"),
    "store": MonitorFault(Kind.STORE, partial(stop_store, signal.SIGKILL), "ExternalHistoryFailing"),
    "store-hangs": MonitorFault(Kind.STORE, partial(stop_store, signal.SIGSTOP), "ExternalHistoryFailing"),
    "edit": MonitorFault(Kind.CONFIGURATION, reconfigure),
    "drift": MonitorFault(Kind.CONFIGURATION, drift, "ConfigDrift"),
    "restart": MonitorFault(Kind.UPGRADE, restart),
}


def start(company: Company) -> None:
    """Starts the nodes, and adds some of their faults to the demo's menu."""
    cluster = company.cluster
    cluster.start(company.config)

    def offer(name: str, fault: MonitorFault, title: str, node: str = "") -> None:
        stack = ExitStack()
        page = Page("monitoring", fault.alert, "") if fault.alert else None
        if fault.is_available(company):
            company.faults[name] = Fault(
                title, page, lambda: stack.enter_context(fault.apply(company, node or cluster.leader())), stack.close
            )

    offer("leader", FAULTS["kill"], "The Bellwether node that sends notifications is killed")
    offer("link", FAULTS["link"], "The link between the regions eu-1 and us-1 drops all packets", "n1")
    offer("partition", FAULTS["partition"], "The region us-1 is cut off", "n2")
    offer("store", FAULTS["store"], "The history store crashes")
    offer("restart", FAULTS["restart"], "Bellwether's nodes restart one at a time", "n1")
