"""Follows docs/operate/upgrade.md from 0.4.0 under load and during outages, and then restores backups."""

import json
import os
import shutil
import time
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from .. import system
from ..cluster import PORTS
from ..company import Company, Fault, Page
from ..drill import Drill, Outage
from ..load import Load
from ..parts import kubernetes, pulsar
from ..system import ISOLATED, EstateError, Server, log, wait_until
from . import mixed, records, restore, state
from .agents import ADDRESSES, Agent
from .views import RESOURCES, Snapshot, verdict
from .writes import SCRAPE_SECONDS, Exporter, Writer

PARTS = {"kubernetes": kubernetes.start, "pulsar": pulsar.start}
CHECKS = 100
CHECKS_PER_AGENT = 10
# The minimum of `history.late`. A spool must also deliver older samples.
LATE_SECONDS = 60
# An incident is archived 15 minutes after its end, and the backup must have one.
ARCHIVE_SECONDS = 17 * 60
# These last from before the upgrade until after the last restore.
LONG = ["acknowledged", "ignored", "payments", "silenced", "planned"]
# Those of them that no silence or window mutes.
PAGED = ["acknowledged", "ignored", "payments"]
# Named after the number of upgraded nodes, and the version that leads `meta` and so sends the notifications.
PHASES = ["1-new", "0-old", "1-old", "2-new", "2-old", "3-new"]
# The keys of each view whose change CHANGELOG.md announces.
CHANGES = {"incidents": "not_notified"}


class Upgrade:
    def __init__(self, company: Company, old: Path) -> None:
        self.company = company
        self.cluster = company.cluster
        self.old = old
        self.new = company.cluster.binary
        self.drill = Drill(company)
        self.load = Load(company, [""] * CHECKS + list(ADDRESSES) * CHECKS_PER_AGENT)
        self.broken: set[str] = set()
        self.server = Server(lambda path, _: (503 if path[1:] in self.broken else 200, "tills 1\n"))
        self.exporter = Exporter(self.cluster, self.broken)
        self.open: list[Outage] = []
        self.verdicts: list[bool] = []

    def fault(self, name: str, page: Page | None) -> None:
        steps = partial(self.broken.add, name), partial(self.broken.remove, name)
        self.company.faults[name] = Fault(f"{name} fails", page, *steps)

    def endpoint(self, name: str, team: str = "shop", **keys: object) -> None:
        self.fault(name, None if name in ["silenced", "planned"] else Page(team, name, "503"))
        self.company.resource(team, "ENDPOINT", name, url=f"{self.server.url}/{name}", **keys)

    def configure(self) -> None:
        """Declares the faults, with only the settings that 0.4.0 has."""
        config = self.company.config
        for name in set(LONG) - {"payments"}:
            self.endpoint(name)
        for phase in PHASES:
            self.endpoint(f"during-{phase}")
            self.endpoint(f"since-{phase}")
            self.endpoint(f"remote-{phase}", probe_agent="berlin")
        self.endpoint("cause")
        self.endpoint("dependent", "data", depends_on=["endpoint:cause"])
        self.fault("payments", Page("shop", "Payments", "fail"))
        targets = [{"targets": [self.exporter.address]}]
        self.company.scrape(job_name="shop", scrape_interval=f"{SCRAPE_SECONDS}s", static_configs=targets)
        config["history"]["remote_write"] = [{"url": f"{self.server.url}/write"}]
        config["history"]["late"] = f"{LATE_SECONDS}s"
        # The alerts that only create state go to no channel.
        config["alerts"]["receivers"].append({"name": "nobody"})
        self.company.route("nobody", "team=own")
        details = {"labels": {"team": "shop"}, "annotations": {"summary": "Payments fail"}}
        rule = {"alert": "Payments", "expr": "payments_failing > 0", "for": "5s", **details}
        Path("rules.yml").write_text(json.dumps({"groups": [{"name": "shop", "rules": [rule]}]}))
        config["alerts"]["rule_files"] = [os.path.abspath("rules.yml")]
        webhook = {"url": self.server.url}
        config["actions"] = [{"name": "diagnose", "selector": "load=yes", "mode": "auto", "webhook": webhook}]
        config["status_pages"] = [{"name": "shop", "components": [{"name": "Shop", "resources": ["endpoint:load-0"]}]}]
        # These are declared through the API once the agents run, and the other resources in the files.
        self.from_api = [one for one in config["resources"] if "probe_agent" in one or one["name"].startswith("since-")]
        config["resources"] = [one for one in config["resources"] if one not in self.from_api]

    def start(self) -> None:
        cluster = self.cluster
        cluster.binary = self.old
        # No node is cut off here, and some requests must not be sent twice.
        cluster.timeout = 60
        cluster.start(self.company.config)
        # The health of this machine must not open an incident.
        hosts = [f"host:{name}" for name in [*ADDRESSES, "retired", "ports"]]
        window = {"resource_ids": hosts, "starts_at": state.in_hours(0), "ends_at": state.in_hours(2)}
        cluster.request("/api/v1/infrastructure/maintenance/hosts", window, "PUT")
        self.agents = [Agent(cluster, name, self.old.parent) for name in ADDRESSES]
        for agent in self.agents:
            agent.wait_until_caught_up()
        for resource in self.from_api:
            cluster.request(f"{RESOURCES}/endpoint:{resource['name']}", resource, "PUT")
        for step in self.company.after_start:
            step()
        self.long = [self.drill.inject(LONG[0])]
        self.drill.wait_for_messages(self.long)
        cluster.cli("incident", "ack", 1, "--for", "2h", "--comment", "investigating")
        state.create_old(self.company, self.server, self.old.parent)
        shutil.copy("bellwether.yaml", "n1/old.yaml")
        self.long += [self.drill.inject(name) for name in LONG[1:]]
        self.drill.wait_for_messages(self.long)
        self.snapshot = Snapshot(cluster, state.OF_OLD)
        cluster.cli("backup", "create", "old-backups")

    def restart(self, name: str, binary: Path) -> None:
        log(f"{time.strftime('%T')} Restarting {name} with {binary}; {self.cluster.leader()} leads")
        self.cluster.binaries[name] = binary
        self.cluster.restart(name)
        self.wait_until_balanced()

    def wait_until_balanced(self, drained: Sequence[str] = ()) -> None:
        def is_balanced() -> bool:
            status = self.cluster.json("cluster", "status")
            leaders = [group["leader"] for group in [status["meta"], *status["shards"]]]
            leads = [leaders.count(node["node_id"]) for node in status["nodes"] if node["name"] not in drained]
            return sum(leads) == len(leaders) and max(leads) - min(leads) <= 1

        wait_until("the leaders to be balanced", is_balanced)

    def move_meta_to(self, nodes: list[str]) -> list[str]:
        """Returns the nodes that had to be drained."""
        if self.cluster.leader() not in nodes:
            # Rebalancing usually gives `meta` to the node that has just restarted.
            self.restart(nodes[0], self.cluster.binaries.get(nodes[0], self.old))
        drained = []
        while (leader := self.cluster.leader()) not in nodes:
            log(f"{time.strftime('%T')} Draining {leader}")
            # It reports a failure, because no fourth node can take the replicas.
            self.cluster.cli("cluster", "drain", leader, check=False)
            drained.append(leader)
            self.wait_until_balanced(drained)
        return drained

    def phase(self, name: str) -> None:
        """Ends the outages of the previous phase, and begins three, of which one also ends."""
        binary = self.new if name.endswith("new") else self.old
        nodes = [node for node in PORTS if self.cluster.binaries.get(node, self.old) == binary]
        drained = self.move_meta_to(nodes)
        ending = self.open
        during, *self.open = [self.drill.inject(f"{kind}-{name}") for kind in ["during", "since", "remote"]]
        self.drill.wait_for_messages([during, *self.open])
        self.repair([during, *ending])
        if self.cluster.leader() not in nodes:
            raise EstateError(f"{binary} was meant to lead `meta`, but {self.cluster.leader()} does")
        for node in drained:
            self.cluster.cli("cluster", "drain", "--resume", node)
        self.wait_until_balanced()

    def repair(self, outages: list[Outage]) -> None:
        for outage in outages:
            self.drill.repair(outage)
        self.drill.wait_for_messages(outages)

    def upgrade_nodes(self) -> None:
        related = [self.drill.inject("cause"), self.drill.inject("dependent")]
        self.drill.wait_for_messages(related)
        self.restart("n1", self.new)
        self.phase("1-new")
        self.verdicts.append(mixed.report_early_features(self.cluster, self.new))
        self.restart("n1", self.old)
        self.phase("0-old")
        self.restart("n1", self.new)
        self.phase("1-old")
        self.restart("n2", self.new)
        self.phase("2-new")
        self.verdicts.append(mixed.report_clients(self.cluster, self.old, self.new))
        self.phase("2-old")
        self.restart("n3", self.new)
        self.cluster.binary = self.new
        self.phase("3-new")
        self.repair(self.open + related)

    def upgrade_agents(self) -> None:
        """Upgrades one agent while it is connected, and the other while its results are only in its spool."""
        connected, isolated = self.agents
        self.verdicts.append(mixed.report_old_agent(self.cluster, connected.name, self.server.url))
        connected.restart(self.new.parent)
        connected.wait_until_caught_up()
        page = Page("network", isolated.name, "")
        self.company.faults["uplink"] = Fault("An agent is cut off", page, isolated.uplink.cut, isolated.uplink.heal)
        outage = self.drill.inject("uplink")
        self.drill.wait_for_messages([outage])
        time.sleep(max(0, outage.start + 1.5 * LATE_SECONDS - time.time()))
        wait_until("the agent to spool results", isolated.spool_bytes)
        print(f"Upgrading an agent with a spool of {isolated.spool_bytes()} bytes")
        isolated.restart(self.new.parent)
        self.repair([outage])
        isolated.wait_until_caught_up()

    def upgrade(self) -> None:
        writer = Writer(self.cluster)
        start = time.time()
        self.upgrade_nodes()
        self.upgrade_agents()
        self.verdicts += [writer.report(), self.exporter.report(start), self.load.report()]
        self.verdicts.append(self.snapshot.report("upgrade", CHANGES))
        restore.use(self.company, self.snapshot)
        self.cluster.cli("config", "status")
        print(self.cluster.cli("event", "verify", *(f"{name}/events.jsonl" for name in PORTS)).strip())
        if self.company.topic:
            print(self.company.topic.verify())

    def restore_new(self) -> None:
        cluster = self.cluster
        state.create_new(self.company, self.server)
        first_repair = min(outage.repaired for outage in self.drill.outages)
        time.sleep(max(0, first_repair + ARCHIVE_SECONDS - time.time()))
        snapshot = Snapshot(cluster, state.OF_OLD | state.OF_NEW)
        cluster.cli("backup", "create", "backups")
        self.verdicts.append(records.report_files())
        self.reject_downgrade()
        self.restore("backups", self.new)
        cluster.cli("backup", "create", "restored-backups", "--no-samples", node="n3")
        self.verdicts.append(records.report("backups", "restored-backups"))
        self.verdicts.append(snapshot.report("restore", restore.CHANGES, restore.ACKNOWLEDGEMENTS))
        restore.use(self.company, snapshot)

    def restore(self, backups: str, binary: Path) -> None:
        """The new version must page once more for each outage that continues, and the old one must not."""
        if binary == self.new:
            self.long = [self.drill.inject(one.name) if one.name in PAGED else one for one in self.long]
        restore.restore(self.cluster, backups, binary)
        self.drill.wait_for_messages(self.long)

    def reject_downgrade(self) -> None:
        for node in self.cluster.nodes.values():
            node.kill()
        self.cluster.binaries["n1"] = self.old
        start = partial(system.run, *self.cluster.command("n1"), "run", "--config", "n1/old.yaml", timeout=20)
        error = mixed.output(start)
        self.verdicts.append(verdict("0.4.0 rejects upgraded data", [] if "has format 4" in error else [error]))

    def restore_old(self) -> None:
        """Goes back to 0.4.0 with its backup, and then restores that with the new version."""
        self.cluster.write(self.company.config)
        changes = [CHANGES, restore.ACKNOWLEDGEMENTS]
        steps = [("downgrade", self.old, []), ("restore of a backup of 0.4.0", self.new, changes)]
        for step, binary, changed in steps:
            for agent in self.agents:
                agent.restart(binary.parent)
            self.restore("old-backups", binary)
            self.verdicts.append(self.snapshot.report(step, restore.CHANGES, *changed))
            restore.use(self.company, self.snapshot)


def run(company: Company, old: Path, parts: list[str]) -> bool:
    if not ISOLATED:
        raise EstateError("run this as root, because the nodes and agents need network namespaces")
    for part in parts:
        PARTS[part](company)
    test = Upgrade(company, old)
    test.configure()
    try:
        test.start()
        test.upgrade()
        test.restore_new()
        test.restore_old()
        test.repair(test.long)
        # A repeated message would follow after `group_interval`.
        time.sleep(15)
    finally:
        test.verdicts.append(test.drill.report())
    return all(test.verdicts)
