"""Uses a cluster in which n1 has the new version, and n3 the old one."""

import json
import re
from collections.abc import Callable
from functools import partial
from pathlib import Path

from ..cluster import Cluster
from ..system import HOST, EstateError
from .views import RESOURCES, verdict

# In the spelling of 0.3.0, each with a text that it must print.
COMMANDS = {
    # Unacknowledged outages with the same reason share one line.
    "status": "endpoint:acknowledged",
    "get": "load-0",
    "describe endpoint:ignored": "503",
    "events list endpoint:ignored": "CRITICAL",
    "alerts": "Payments",
    "why-not endpoint:silenced": "silence",
    "incidents": "acknowledged",
    "incidents show 1": "investigating",
    "silence list": "endpoint:silenced",
    "maintenance list": "patches",
    "notify list": "added",
    "notify test added": "added|webhook",
    "query payments_failing": "shop",
    "uptime endpoint:ignored": "%",
    "coverage": "%",
    "agent list": "berlin",
    "actions history": "diagnose",
    "token list": "reader",
    "audit list": "estate",
    "audit verify": r"\d",
    "cluster status": "n2",
    "config history": "resources.yaml",
    "config status": "resources.yaml",
    "config apply resources.yaml --dry-run": "Unchanged",
    "doctor": "backup",
    "backup create mixed-backups --no-samples": "mixed-backups",
}


def output(step: Callable[[], str]) -> str:
    """Returns the text of a failure too, because commands also fail to report unhealthy resources."""
    try:
        return step()
    except EstateError as error:
        return str(error).split("` failed: ")[-1]


def report_clients(cluster: Cluster, old: Path, new: Path) -> bool:
    problems = []
    for binary, node in [(old, "n1"), (new, "n3")]:
        for command, expected in COMMANDS.items():
            cli = partial(cluster.cli, *command.split(), node=node, binary=binary)
            if not re.search(expected, cli(check=False)):
                problems.append(f"`{command}` on {node}: {output(cli):.300}")
    return verdict(f"{len(COMMANDS)} commands of each version on a node of the other", problems)


def report_early_features(cluster: Cluster, new: Path) -> bool:
    """A node of 0.3.0 would ignore these or fail on them, so each must be rejected with the advice to upgrade."""
    service = {"type": "SERVICE", "name": "early"}
    jira = {"api_url": f"http://{HOST}:1/", "project": "OPS", "issue_type": "Bug"}
    objects = {
        f"{RESOURCES}/service:key": service | {"check": {"ntp": {"address": HOST, "max_root_distance": "1s"}}},
        f"{RESOURCES}/service:kind": service | {"check": {"log": {"files": ["/none"], "match": "x", "node": "n3"}}},
        f"{RESOURCES}/service:confirm": service | {"check": {"tcp": {"address": f"{HOST}:1"}}, "confirm": False},
        "/api/v1/receivers/early": {"jira_configs": [jira]},
        "/api/v1/rule-groups/early": {"rules": [{"record": "early", "expr": "1"}]},
        "/api/v1/secrets/early": {"value": "early", "origins": [f"http://{HOST}:1"]},
        "/api/v1/dashboards/early": {"title": "Early", "scope": "team=shop"},
    }
    steps = {path: partial(cluster.request, path, body, "PUT", node="n1") for path, body in objects.items()}
    applied = json.loads(Path("resources.yaml").read_text())
    Path("early.yaml").write_text(json.dumps(applied | {"dashboards": [{"name": "early", "title": "Early"}]}))
    commands = ["user create early --role viewer", "incident note 1 early", "incident create early"]
    for node, more in {"n1": ["config apply early.yaml"], "n3": ["finding list", "secret list"]}.items():
        for command in commands + more:
            steps[f"`{command}` on {node}"] = partial(cluster.cli, *command.split(), node=node, binary=new)
    outputs = {name: output(step) for name, step in steps.items()}
    problems = [f"{name}: {text:.400}" for name, text in outputs.items() if "upgrade" not in text]
    return verdict(f"{len(steps)} features used too early", problems)
