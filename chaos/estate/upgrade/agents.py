"""Agents, each on a machine of its own."""

from pathlib import Path

from ..cluster import Cluster, url
from ..regions import ADDRESS, Cut, ip, on
from ..system import HOST, Process, run, wait_until

# RFC 5737 reserves this network for examples.
ADDRESSES = {"berlin": "203.0.113.1", "paris": "203.0.113.2"}


class Agent:
    def __init__(self, cluster: Cluster, name: str, binaries: Path) -> None:
        self.cluster = cluster
        self.name = name
        # Its targets stay reachable.
        self.uplink = Cut([f"iif {name} to {address}" for address in ADDRESS.values()])
        self.uplink.selectors.extend(f"iif {node} to {ADDRESSES[name]}" for node in ADDRESS)
        run("ip", "netns", "add", name)
        ip("monitor", f"link add {name} up type veth peer name eth0 netns {name}")
        ip("monitor", f"address add {HOST} peer {ADDRESSES[name]} dev {name}")
        ip(name, "link set eth0 up")
        ip(name, f"address add {ADDRESSES[name]} peer {HOST} dev eth0")
        ip(name, f"route add default via {HOST}")
        token = cluster.json("agent", "token", "create", "--label=team=network")["token"]
        Path(f"{name}.token").write_text(token)
        self._start(binaries, "--server", url("n1"), "--name", name, "--token-file", f"{name}.token")

    def _start(self, binaries: Path, *options: str) -> None:
        binary = binaries / "bellwether-agent"
        self.version = run(binary, "--version").split()[1]
        self.process = Process(self.name, *on(self.name), binary, "--data-dir", self.name, *options)

    def restart(self, binaries: Path) -> None:
        self.process.stop()
        self._start(binaries)

    def spool_bytes(self) -> int:
        return sum(file.stat().st_size for file in Path(self.name, "spool").iterdir())

    def wait_until_caught_up(self) -> None:
        def is_caught_up() -> bool:
            agents = self.cluster.json("agent", "list")
            connections = [one["connection"] for one in agents if one["name"] == self.name and one["connection"]]
            return any(one["version"] == self.version and not one["spool_bytes"] for one in connections)

        wait_until(f"{self.name} to connect as {self.version} and send its backlog", is_caught_up)
