"""Uses a cluster in which n1 has the new version, and n3 the old one."""

import json
import re
from collections.abc import Callable
from functools import partial
from pathlib import Path

from ..cluster import Cluster
from ..system import HOST, EstateError, run, wait_until
from .views import RESOURCES, get, verdict

# In the spelling of 0.4.0, each with a text that it must print.
COMMANDS = {
    "status": "acknowledged by estate",
    "get": "load-0",
    "describe endpoint:ignored": "503",
    "event list endpoint:ignored": "CRITICAL",
    "alert list": "Payments",
    "alert explain endpoint:silenced": "silence",
    "incident list": "acknowledged",
    "incident get 1": "investigating",
    "silence list": "endpoint:silenced",
    "maintenance list": "patches",
    "receiver list": "added",
    "receiver test added": "added|webhook",
    "rule list": "applied",
    "schedule on-call": "duty",
    "scrape-job list": "own",
    "objective list": "own",
    "status-page list": "shop",
    "dashboard list": "shop",
    "change list": "Release 41",
    "finding import --list": "own",
    "query payments_failing": "shop",
    "report uptime endpoint:ignored": "%",
    "report coverage": "%",
    "report doctor": "backup",
    "agent list": "berlin",
    "action history": "diagnose",
    "user list": "ann",
    "token list": "reader",
    "secret list": "own",
    "approval list": "second",
    "audit list": "estate",
    "audit verify": r"\d",
    "cluster status": "n2",
    "config history": "applied.yaml",
    "config status": "applied.yaml",
    "config export": "own",
    "config apply applied.yaml --dry-run": "Unchanged",
    "backup create mixed-backups --no-samples": "mixed-backups",
}
# The keys of a resource that REST omits until all nodes are upgraded.
FAULT_KEYS = {"faults", "reason_code", "never_observed"}
# No server listens here, and a rejected object never connects to it.
NOWHERE = f"http://{HOST}:1"
ASSERTION = {"assert": [{"body": {"not_contains": "error"}}]}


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


def early_objects() -> dict[str, object]:
    """Returns a body for each path, from "During the upgrade" in CHANGELOG.md."""
    service = {"type": "SERVICE", "name": "early"}
    http = {"url": NOWHERE}
    oauth2 = {"oauth2": {"token_url": NOWHERE, "client_id": "early", "client_secret_secret": "own"}}
    webhook = {"url": NOWHERE}
    panel = {"title": "Early", "kind": "line", "queries": [{"expr": "orders"}]}
    window = {"resource_ids": ["job:nightly"], "schedule": "0 2 * * sat", "duration": "2h"}
    schedule = {"starts": "2020-01-06 09:00", "rotation": ["own"]}
    return {
        f"{RESOURCES}/service:assert": service | {"check": {"http": http | ASSERTION}},
        f"{RESOURCES}/service:oauth2": service | {"check": {"http": http | oauth2}},
        f"{RESOURCES}/service:machine": service | {"check": {"http": http}, "machine": "berlin"},
        "/api/v1/receivers/kind": {"victorops_configs": [{"api_url": NOWHERE, "api_key": "x", "routing_key": "x"}]},
        "/api/v1/receivers/oauth2": {"webhook_configs": [webhook | {"http_config": oauth2}]},
        "/api/v1/receivers/contacts": {"ntfy_configs": [webhook], "contacts": "only"},
        "/api/v1/schedules/key": schedule | {"edits_apply": "now"},
        "/api/v1/schedules/person": schedule | {"rotation": ["user:ann"]},
        "/api/v1/scrape-jobs/early": {"consul_sd_configs": [{"server": f"{HOST}:1"}]},
        "/api/v1/profiles/early": {"adjusts": "auto", "overrides": [{"ignore": True}]},
        "/api/v1/dashboards/stacked": {"title": "Early", "panels": [panel | {"style": {"stack": "normal"}}]},
        "/api/v1/dashboards/gauge": {"title": "Early", "panels": [panel | {"kind": "gauge"}]},
        "/api/v1/infrastructure/maintenance/machine": window | {"machine": False},
        "/api/v1/infrastructure/maintenance/rules": window | {"rules": False},
    }


def early_files() -> dict[str, object]:
    """Returns the content of each file for `config apply`."""
    applied = json.loads(Path("applied.yaml").read_text())
    window = {"name": "early", "selector": "team=shop", "schedule": "0 2 * * sat", "duration": "2h"}
    return {
        "early-window.yaml": applied | {"maintenance": [window]},
        "early-team.yaml": applied | {"teams": [{"name": "early"}]},
        "early-receiver.yaml": {"alerts": applied["alerts"] | {"default_receiver": "unrouted"}},
    }


def report_early_features(cluster: Cluster, new: Path) -> bool:
    """A node of 0.4.0 would ignore these or fail on them, so each must be rejected with the advice to upgrade."""
    steps = {path: partial(cluster.request, path, body, "PUT", node="n1") for path, body in early_objects().items()}
    for file, content in early_files().items():
        Path(file).write_text(json.dumps(content))
        # Over the socket, it needs no second admin.
        steps[file] = partial(run, new, "--server", "unix:n1/data", "config", "apply", file)
    commands = [
        "adjust host:berlin load1 --warning 1000",
        "team create early",
        "machine join host:berlin job:nightly",
        "resource dismiss endpoint:ignored",
        "schedule calendar duty --rotate",
        "cluster voters 5",
    ]
    # The old node rejects `reads_all` too, but as an unknown key.
    for node, more in {"n1": ["user edit ann --reads-all"], "n3": []}.items():
        for command in commands + more:
            steps[f"`{command}` on {node}"] = partial(cluster.cli, *command.split(), node=node, binary=new)
    outputs = {name: output(step) for name, step in steps.items()}
    problems = [f"{name}: {text:.400}" for name, text in outputs.items() if "upgrade" not in text]
    if keys := FAULT_KEYS.intersection(get(cluster, "n1", f"{RESOURCES}/endpoint:ignored")):
        problems.append(f"a resource already has {sorted(keys)}")
    return verdict(f"{len(steps)} features used too early", problems)


def report_old_agent(cluster: Cluster, agent: str, url: str) -> bool:
    """An agent of 0.4.0 would ignore `assert`, so the check must be UNKNOWN, and say why."""
    path = f"{RESOURCES}/service:assert"
    service = {"type": "SERVICE", "name": "assert", "labels": {"team": "own"}, "probe_agent": agent}
    cluster.request(path, service | {"check": {"http": {"url": url} | ASSERTION}}, "PUT")

    def is_explained() -> bool:
        resource = get(cluster, "n1", path)
        if resource["health_status"] != "UNKNOWN" or "version does not know" not in str(resource.get("reason")):
            raise EstateError(f"it is {resource['health_status']}: {resource.get('reason')}")
        return True

    problems = []
    try:
        wait_until("the check to be UNKNOWN", is_explained, 40)
    except EstateError as error:
        problems.append(str(error))
    cluster.request(path, method="DELETE")
    return verdict("`assert` on an agent of 0.4.0", problems)
