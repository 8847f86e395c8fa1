"""Two switches, a printer, a file server with an agent and containers, a mail server, and a branch with an agent."""

import json
import secrets
import sys
import tempfile
from dataclasses import replace
from functools import partial
from pathlib import Path

from ..cluster import PORTS, url
from ..company import Company, Fault, Page
from ..regions import on
from ..system import ISOLATED, ROOT, EstateError, Process, UnavailableError, component, log, run, wait_until
from . import network
from .network import ADDRESS, set_links

FLOOR = f"device:lan:{ADDRESS['floor']}"
DISKS = ["/srv/projects", "/srv/scans"]
# Any view of the machine can be the one that pages.
MAIL_PAGE = Page("platform", r"\] (agent:)?mail(-ping|-web)? is", "the machine does not respond")


def port(switch: str, name: str) -> str:
    return f"port:lan:{ADDRESS[switch]}:{name}"


def cut(title: str, page: Page, *ports: str) -> Fault:
    return Fault(title, page, lambda: set_links("down", *ports), lambda: set_links("up", *ports))


def start(company: Company) -> None:
    if not ISOLATED:
        raise UnavailableError("switches, agents and containers need root and namespaces")
    network.build()
    start_switches(company)
    Path("agent.yaml").write_text("{}")
    for name, step in {"the containers": start_containers, "the file server's disks": mount_disks}.items():
        try:
            step(company)
        except EstateError as reason:
            log(f"  left out {name}: {reason}")
    add_agent(company, "files", port("floor", "eth2"))
    add_agent(company, "branch", port("core", "eth3"))
    start_mail(company)
    Path("till").mkdir()
    Process("till", *on("branch"), sys.executable, "-m", "http.server", "-b", "127.0.0.1", "-d", "till", 8000)
    company.resource("shop", "ENDPOINT", "till", url="http://127.0.0.1:8000/", probe_agent="branch")
    company.faults["branch"] = cut("The branch is cut off", Page("network", "agent:branch", "silent"), "branch-eth0")


def start_switches(company: Company) -> None:
    community = secrets.token_hex(8)
    network.start_switch("core", community)
    floor = network.start_switch("floor", community)
    targets = [ADDRESS["core"], ADDRESS["floor"]]
    company.secret("snmp", community, [f"{target}:161" for target in targets])
    snmp = {"name": "lan", "targets": targets, "community_secret": "snmp", "roots": ["core"]}
    company.source("network", snmp=snmp, interval="5s")
    company.resource("network", "HOST", "printer", host=ADDRESS["printer"], depends_on=[port("floor", "eth3")])

    def has_links() -> bool:
        return len(company.cluster.cli("get", "-l", "neighbor_device", "-o", "name").split()) == 4

    company.after_start.append(lambda: wait_until("both ends of both uplinks to be discovered", has_links))
    cables = [end for near, far, _ in network.CABLES if "floor" in near + far for end in (near, far)]

    def power_off() -> None:
        set_links("down", *cables)
        floor.kill()

    def power_on() -> None:
        set_links("up", *cables)
        floor.start()

    switch = Fault("A switch with hosts behind it loses power", Page("network", FLOOR, "respon"), power_off, power_on)
    company.faults |= {
        "switch": switch,
        "uplink": cut(
            "One of two uplinks fails", Page("network", port("core", "eth1"), "down"), *network.CABLES[1][:2]
        ),
        "host": cut("The printer loses power", Page("network", "printer is", "ping|repl"), *network.CABLES[5][:2]),
        "firmware": company.in_maintenance("The switch reboots for new firmware", FLOOR, switch),
    }


def start_mail(company: Company) -> None:
    """Adds a machine that one team sees through four views: its agent, a host check, a ping and a site."""
    address = ADDRESS["mail"]
    view = partial(company.resource, "platform", machine="mail")
    view("SERVICE", "mail", id="agent:mail", check={"agent": {}})
    view("HOST", "mail", check={"host": {}}, probe_agent="mail")
    view("HOST", "mail-ping", host=address)
    view("ENDPOINT", "mail-web", url=f"http://{address}:8000/")
    Path("mail-web").mkdir()
    site = Process("mail-web", *on("mail"), sys.executable, "-m", "http.server", "-d", "mail-web", 8000)
    processes = [site]
    company.cluster.after_bootstrap.append(lambda: processes.append(enrol(company, "mail")))

    def crash() -> None:
        # The cable goes first, because a machine that dies closes no connection.
        set_links("down", "mail-eth0")
        for process in processes:
            process.kill()

    def boot() -> None:
        set_links("up", "mail-eth0")
        for process in processes:
            process.start()

    machine = Fault("The mail server dies, which four of its views notice", MAIL_PAGE, crash, boot)
    company.faults["machine"] = machine
    company.faults["reboot"] = company.in_maintenance("The mail server reboots", "host:mail", machine)


def add_agent(company: Company, name: str, switch_port: str) -> None:
    company.resource("network", "SERVICE", name, id=f"agent:{name}", check={"agent": {}}, depends_on=[switch_port])
    # The default thresholds would alert on the machine that runs the estate.
    disks = DISKS if name == "files" and "disk" in company.faults else []
    limits = {f"disk_usage_percent:{mount.replace('/', '_')}": {"critical": 95} for mount in disks}
    company.resource("platform", "HOST", name, check={"host": {}}, probe_agent=name, thresholds=limits)
    company.cluster.after_bootstrap.append(lambda: enrol(company, name))


def enrol(company: Company, name: str) -> Process:
    def start_agent() -> Process:
        Path(f"{name}.token").write_text(company.cluster.json("agent", "token", "create", node="n1")["token"])
        servers = [f"--server={url(node)}" for node in PORTS]
        options = f"--name {name} --data-dir {name} --config agent.yaml --token-file {name}.token"
        return Process(name, *on(name), company.binaries / "bellwether-agent", *servers, *options.split())

    return wait_until(f"a token for {name}", start_agent)


def mount_disks(company: Company) -> None:
    if any(path.is_relative_to("/srv") for path in [ROOT, Path.cwd(), company.binaries]):
        raise UnavailableError("its mount point /srv is in use")
    run("mount", "-t", "tmpfs", "none", "/srv")
    for mount in DISKS:
        # The host check ignores tmpfs, so each disk is a loop device.
        image = f"{Path(mount).name}.ext4"
        run("mkfs.ext4", "-q", "-m", 0, image, "32M")
        run("mount", "-o", "loop,X-mount.mkdir", image, mount)

    def full_disk(title: str, mount: str) -> Fault:
        return Fault(
            title,
            Page("platform", r"\] files is", Path(mount).name),
            lambda: run("dd", "if=/dev/zero", f"of={mount}/full", "bs=1M", "count=32", check=False),
            Path(mount, "full").unlink,
        )

    second = full_disk("After `disk`, its page is acknowledged and another disk fills", DISKS[1])

    def acknowledge_and_fill() -> None:
        # A fault of the monitor can delay the acknowledgement until the quorum is back.
        wait_until("the acknowledgement", lambda: company.cluster.cli("incident", "ack", "host:files"))
        second.inject()

    company.faults["disk"] = full_disk("A disk of the file server fills", DISKS[0])
    company.faults["second-disk"] = replace(second, inject=acknowledge_and_fill, follows="disk")
    # The drill expects only pages and recoveries in the chat.
    for receiver in company.config["alerts"]["receivers"]:
        if receiver["name"] == "platform":
            receiver["slack_configs"][0]["send_acknowledged"] = False


def start_containers(company: Company) -> None:
    component("containers")
    # scripts/estate removes the engine's cgroups on exit.
    engine = Path(tempfile.gettempdir(), "engine")
    daemon = Process("docker", ROOT / "scripts/container-engine", "docker", engine)
    wait_until("Docker to start", lambda: (engine / "ready").exists() or not daemon.is_running())

    def docker(command: str) -> None:
        run(engine / "cli", *command.split())

    for name in ["wiki", "mailer"]:
        docker(f"run --detach --name {name} busybox sleep 1000000")
    Path("agent.yaml").write_text(json.dumps({"allow": {"sockets": [f"{engine}/api.sock"]}}))
    company.source("platform", docker={"name": "files", "socket": f"{engine}/api.sock"}, probe_agent="files")
    company.faults["container"] = Fault(
        "A container is killed",
        Page("platform", "container:files:wiki", "137|kill"),
        lambda: docker("kill wiki"),
        lambda: docker("start wiki"),
    )
    company.faults["stop-container"] = Fault(
        "A container is stopped", None, lambda: docker("stop -t 1 mailer"), lambda: docker("start mailer")
    )
