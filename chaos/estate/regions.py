"""A network namespace for each node. The estate's own namespace routes between them, with delay.

A node's namespace has no loopback address, so the node also reaches the servers on the estate's 127.0.0.1.
No namespace has a route to the machine's network.
"""

import json
from dataclasses import dataclass
from pathlib import Path

from .system import HOST, ISOLATED, Process, run, wait_until

REGIONS = {"n1": "eu-1", "n2": "us-1", "n3": "ap-1"}
# The HTTP port of each node, which leaves 7420 to `make run`. The next two ports are for gRPC and for peers.
PORTS = {"n1": 7620, "n2": 7630, "n3": 7640}
# RFC 5737 reserves this network for examples.
ADDRESS = {node: f"198.51.100.{number}" if ISOLATED else "127.0.0.1" for number, node in enumerate(REGIONS, 1)}
# Typical between continents, and within the 240 ms that docs/reference/limits.md allows.
ROUND_TRIP_MS = {("n1", "n2"): 80, ("n2", "n3"): 120, ("n1", "n3"): 160}
# The priorities of routing rules, in the order in which they apply.
API_RESPONSES, CUTS, LOCAL, DELAYS = range(1, 5)
# With early demultiplexing, the packets of established connections would bypass the rules.
ROUTING = """cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 0 >ip_early_demux; echo 1 >conf/all/route_localnet
echo 0 | tee conf/*/rp_filter"""
# A cut would also drop ARP requests. Without ARP, both ends of a cable need the same address.
NO_ARP = "address 02:00:00:00:00:01 arp off"
# The forwarder reads its settings from standard input, and exits when that ends.
FORWARDER = '{ echo "$0"; sleep infinity; } | "$@"'


def on(machine: str) -> list[object]:
    """Returns the prefix that runs a command on a machine."""
    return ["nsenter", f"--net=/run/netns/{machine}"] if ISOLATED else []


def ip(machine: str, command: str) -> None:
    run("ip", "-n", machine, *command.split())


def build(binaries: Path) -> None:
    """Names the current namespace `monitor`, and connects the regions to it."""
    Path("/run/netns").mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "none", "/run/netns")
    run("sh", "-ec", f"ip netns attach monitor $$; {ROUTING}")
    ip("monitor", "link set lo up")
    ip("monitor", f"address add {HOST}/32 dev lo")
    ip("monitor", f"rule add priority {LOCAL} lookup local")
    ip("monitor", "rule delete priority 0")
    for node in REGIONS:
        add_region(node)
    for (one, other), round_trip in ROUND_TRIP_MS.items():
        add_delay(binaries, one, other, round_trip)


def add_region(node: str) -> None:
    run("ip", "netns", "add", node)
    run(*on(node), "sh", "-ec", ROUTING)
    ip("monitor", f"link add {node} {NO_ARP} up type veth peer name eth0 netns {node}")
    ip("monitor", f"address add {HOST} peer {ADDRESS[node]} dev {node}")
    # A user in a region that is cut off can still query its node.
    ip("monitor", f"rule add priority {API_RESPONSES} iif {node} ipproto tcp sport {PORTS[node]} lookup local")
    ip(node, "link set lo up")
    ip(node, "address flush dev lo")
    ip(node, f"link set eth0 {NO_ARP} up")
    ip(node, f"address add {ADDRESS[node]} peer {HOST} dev eth0")
    ip(node, f"route add default via {HOST}")


def add_delay(binaries: Path, one: str, other: str, round_trip: int) -> None:
    """Routes a link through a TUN device that delays its packets, because not every kernel has netem."""
    device = f"{one}-{other}"
    settings = json.dumps({"delay": round_trip // 2, "jitter": 0, "twice": 0, "overtaken": 0})
    forwarder = Process(device, "sh", "-c", FORWARDER, settings, binaries / "bellwether-chaos", "forward", device, 0)
    wait_until(f"{forwarder.log} to show a TUN device", lambda: "packets" in forwarder.log.read_text(), 60)
    ip("monitor", f"link set {device} up")
    ip("monitor", f"route add default dev {device} table {round_trip}")
    for selector in link(one, other).selectors:
        ip("monitor", f"rule add priority {DELAYS} {selector} lookup {round_trip}")


@dataclass(frozen=True)
class Cut:
    """Traffic to drop silently, as selectors of `ip rule`."""

    selectors: list[str]

    def cut(self) -> None:
        self._change("add")

    def heal(self) -> None:
        self._change("delete")

    def _change(self, verb: str) -> None:
        for selector in self.selectors:
            ip("monitor", f"rule {verb} priority {CUTS} {selector} blackhole")


def link(one: str, other: str) -> Cut:
    return Cut([f"iif {one} to {ADDRESS[other]}", f"iif {other} to {ADDRESS[one]}"])


def region(node: str) -> Cut:
    """All traffic of a node: with its peers, targets, receivers and agents."""
    inbound = [f"from {ADDRESS[other]} to {ADDRESS[node]}" for other in REGIONS if other != node]
    return Cut([f"from {ADDRESS[node]} iif {node}", *inbound])


def route(node: str, port: int) -> Cut:
    """The traffic from a node to one server of the estate."""
    return Cut([f"iif {node} ipproto tcp dport {port}"])
