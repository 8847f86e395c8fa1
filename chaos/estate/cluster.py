"""Three Bellwether nodes. Each has its own directory, with a copy of the same configuration file."""

import json
import shutil
import ssl
import urllib.error
import urllib.request
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from . import yaml
from .regions import ADDRESS, REGIONS, on
from .regions import PORTS as PORTS
from .system import ISOLATED, EstateError, Json, Process, run, wait_until

# Nodes that listen only on loopback need no TLS for clients, which spares the user a browser's warning.
SCHEME = "https" if ISOLATED else "http"
CA_FILE = "certs/ca.pem"
CERTIFICATE = {"cert_file": "node.pem", "key_file": "node.key"}
BASE: Json = {
    "cluster": {"name": "company"},
    "node": {"data_dir": "data"},
    "listen": {"tls": CERTIFICATE} if ISOLATED else {},
    "peers": [f"{ADDRESS[name]}:{port + 2}" for name, port in PORTS.items()],
    "tls": {"ca_file": "ca.pem", **CERTIFICATE},
    "auth": {},
}
HEADER = "# Every node has a copy of this file. BELLWETHER_* variables set its name, region and addresses.\n"


def url(node: str) -> str:
    return f"{SCHEME}://{ADDRESS[node]}:{PORTS[node]}"


def public_url(node: str) -> str:
    """Returns the URL for the user of the demo, who is outside its namespaces."""
    return f"{SCHEME}://127.0.0.1:{PORTS[node]}"


class Cluster:
    def __init__(self, binary: Path) -> None:
        # The command line, and each node that has no entry in `binaries`.
        self.binary = binary
        self.binaries: dict[str, Path] = {}
        # A prefix for the command of a node.
        self.launchers: dict[str, list[str]] = {}
        self.nodes: dict[str, Process] = {}
        # The nodes that are cut off, and so get only the requests that name them.
        self.unreachable: set[str] = set()
        # An admin's token.
        self.token = ""
        # Steps that cannot wait for the replicas, because a declared job or agent alerts if it stays silent.
        self.after_bootstrap: list[Callable[[], object]] = []
        # The seconds after which a request goes to the next node.
        self.timeout = 5

    def start(self, config: Json) -> None:
        """Starts all nodes, and waits until the cluster can lose one."""
        self.create_certificates()
        self.write(config)
        for name in PORTS:
            self.launch(name)
        self.bootstrap()

    def create_certificates(self) -> None:
        run(self.binary, "certs", "--out", "certs", *(f"{name}={address}" for name, address in ADDRESS.items()))
        for name in PORTS:
            Path(name).mkdir(exist_ok=True)
            shutil.copy(CA_FILE, name)
            for suffix in ["pem", "key"]:
                shutil.copy(f"certs/{name}.{suffix}", f"{name}/node.{suffix}")
        handler = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=CA_FILE))
        urllib.request.install_opener(urllib.request.build_opener(handler))

    def write(self, config: Json) -> None:
        sinks = [{"file": {"path": "events.jsonl"}}, *config.get("sinks", [])]
        Path("bellwether.yaml").write_text(HEADER + yaml.dump(BASE | config | {"sinks": sinks}))
        self.distribute()

    def distribute(self) -> None:
        """Copies the file and its secrets to the nodes, as configuration management would."""
        for name in PORTS:
            shutil.copy("bellwether.yaml", name)
            if Path("secrets").exists():
                shutil.copytree("secrets", f"{name}/secrets", dirs_exist_ok=True)

    def reconfigure(self, config: Json) -> None:
        self.write(config)
        self.cli("config", "reload")

    def command(self, name: str) -> list[object]:
        """Returns the command that runs a node's binary on its machine, with its own settings."""
        settings = [f"BELLWETHER_NODE__NAME={name}", f"BELLWETHER_NODE__REGION={REGIONS[name]}"]
        for port, key in enumerate(["HTTP", "GRPC", "PEER"], PORTS[name]):
            settings.append(f"BELLWETHER_LISTEN__{key}={ADDRESS[name]}:{port}")
        return [*on(name), "env", *settings, *self.launchers.get(name, []), self.binaries.get(name, self.binary)]

    def launch(self, name: str) -> None:
        run(*self.command(name), "check", "config", f"{name}/bellwether.yaml")
        self.nodes[name] = Process(name, *self.command(name), "run", "--config", f"{name}/bellwether.yaml")

    def bootstrap(self) -> None:
        def init() -> str:
            output = run(self.binary, "--server", "unix:n1/data", "cluster", "init", "--admin=estate", "-o", "json")
            self.token = str(json.loads(output)["token"])
            return self.token

        wait_until("the cluster to bootstrap", init, 60)
        for step in self.after_bootstrap:
            step()
        self.wait_until_redundant()

    def wait_until_redundant(self) -> None:
        def is_redundant() -> bool:
            for name in PORTS:
                urllib.request.urlopen(f"{url(name)}/readyz", timeout=5).close()
            status = self.json("cluster", "status")
            groups = [status["meta"], *status["shards"]]
            return not status["moves"] and all(len(group["voters"]) == len(PORTS) for group in groups)

        wait_until("every Raft group to have three voters", is_redundant)

    def running(self) -> list[str]:
        return [name for name, process in self.nodes.items() if process.is_running() and name not in self.unreachable]

    def cli(
        self, *arguments: object, check: bool = True, node: str = "", token: str = "", binary: Path | None = None
    ) -> str:
        if not (nodes := [node] if node else self.running()):
            raise EstateError("no node is running")
        access = {"BELLWETHER_TOKEN": token or self.token, "BELLWETHER_CA_FILE": CA_FILE}
        return run(binary or self.binary, "--server", url(nodes[-1]), *arguments, check=check, env=access)

    def json(self, *arguments: object, node: str = "", token: str = "") -> Any:
        """Runs a command. Its exit status is ignored, because it also reports unhealthy resources."""
        command = partial(self.cli, *arguments, "-o", "json", node=node, token=token)
        return json.loads(command(check=False) or command())

    def request(
        self, path: str, body: object = None, method: str | None = None, *, node: str = "", token: str = ""
    ) -> str:
        """Without `node`, tries the nodes in turn, as a load balancer would."""
        data = None if body is None else json.dumps(body).encode()
        headers = {"Content-Type": "application/json", "Authorization": f"Bearer {token or self.token}"}
        cause = "no node is running"
        for name in [node] if node else self.running():
            request = urllib.request.Request(url(name) + path, data, headers, method=method)
            try:
                with urllib.request.urlopen(request, timeout=self.timeout) as response:
                    return str(response.read().decode())
            except urllib.error.HTTPError as error:
                cause = f"{error}: {error.read().decode()}"
            except OSError as error:
                cause = str(error)
        raise EstateError(f"{path}: {cause}")

    def leader(self) -> str:
        """Returns the node that leads `meta`, and so sends the notifications."""

        def find() -> str:
            status = self.json("cluster", "status")
            names: dict[int, str] = {node["node_id"]: node["name"] for node in status["nodes"]}
            return names.get(status["meta"]["leader"], "")

        return wait_until("a leader of `meta`", find, 30)

    def restart(self, name: str) -> None:
        self.cli("cluster", "wait-to-restart", name)
        self.nodes[name].stop()
        self.launch(name)
        self.wait_until_redundant()

    def wait_until_healthy(self) -> None:
        def is_healthy() -> bool:
            problems = [row["resource_id"] for row in self.json("get") if row["health_status"] != "HEALTHY"]
            if problems:
                raise EstateError(", ".join(problems[:10]))
            return True

        wait_until("all resources to become healthy", is_healthy)
