"""The state that the parts of the estate share: the monitor's configuration and the faults."""

import secrets
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from .chat import Chat
from .cluster import Cluster, public_url
from .system import Json, Process
from .topic import Topic

TEAMS = ["shop", "data", "network", "platform", "monitoring"]
Step = Callable[[], object]


@dataclass(frozen=True)
class Page:
    """An expected notification. `subject` and `cause` are regular expressions for its title."""

    channel: str
    subject: str
    cause: str


@dataclass(frozen=True)
class Fault:
    """Something to break. Planned work has no `page`."""

    title: str
    page: Page | None
    inject: Step
    repair: Step
    # A root cause suppresses only for its own receivers, so another team that depends on it gets a page too.
    dependent_page: Page | None = None
    # The page that a maintenance window prevents.
    muted_page: Page | None = None
    # The person who was on call before this fault's handover.
    previous_channel: str = ""
    # The name of a fault of the same resource, which must have paged before this one starts.
    follows: str = ""


class Company:
    def __init__(self, binaries: Path) -> None:
        self.binaries = binaries
        self.chat = Chat()
        self.cluster = Cluster(binaries / "bellwether")
        self.faults: dict[str, Fault] = {}
        # The password of all users, and the token of each.
        self.password = secrets.token_hex(8)
        self.tokens: dict[str, str] = {}
        # These exist if the parts `history` and `pulsar` run.
        self.store: Process | None = None
        self.topic: Topic | None = None
        # The steps that need the cluster.
        self.after_start: list[Step] = []
        self.config: Json = {
            "defaults": {"interval": "5s", "timeout": "2s"},
            "resources": [],
            "sources": [],
            "secrets": {},
            "targets": {"allow": ["127.0.0.1"]},
            "alerts": {
                "external_url": public_url("n1"),
                "evaluation_interval": "5s",
                "receivers": [self.chat.receiver(team) for team in [*TEAMS, "unrouted"]],
                "route": {
                    "receiver": "unrouted",
                    "group_by": ["alertname", "resource_id"],
                    "group_wait": "5s",
                    "group_interval": "10s",
                    "routes": [{"matchers": [f"team={team}"], "receiver": team} for team in TEAMS],
                },
            },
        }

    def resource(self, team: str, kind: str, name: str, **keys: object) -> None:
        self.config["resources"].append({"type": kind, "name": name, "labels": {"team": team}, **keys})

    def source(self, team: str, **keys: object) -> None:
        self.config["sources"].append({"labels": {"team": team}, **keys})

    def scrape(self, **keys: object) -> None:
        jobs = self.config.setdefault("history", {}).setdefault("scrape_configs", [])
        jobs.append({"scrape_interval": "5s", **keys})

    def rule(self, team: str, group: str, rule: Json) -> None:
        self.config["alerts"].setdefault("rule_groups", []).append(
            {"name": group, "scope": f"team={team}", "rules": [rule]}
        )

    def route(self, team: str, matcher: str) -> None:
        """Routes the objects of Kubernetes or a cloud, which do not have the labels of their source."""
        self.config["alerts"]["route"]["routes"].append({"matchers": [matcher], "receiver": team})

    def secret(self, name: str, value: str, origins: list[str]) -> None:
        Path("secrets").mkdir(exist_ok=True)
        Path(f"secrets/{name}").touch(0o600)
        Path(f"secrets/{name}").write_text(value)
        self.config["secrets"][name] = {"file": f"secrets/{name}", "origins": origins}

    def in_maintenance(self, title: str, resource: str, fault: Fault) -> Fault:
        """Turns a fault into planned work. The window ends right after the repair, as in a deployment script."""

        def inject() -> None:
            self.cluster.cli("maintenance", "add", resource, "--for", "1h", "--reason", title, "--yes")
            fault.inject()

        def repair() -> None:
            fault.repair()
            self.cluster.cli("maintenance", "end", resource)

        return Fault(title, None, inject, repair, muted_page=fault.page)
