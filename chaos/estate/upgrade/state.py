"""Creates each kind of stored state, and lists the routes that show it."""

import base64
import json
import os
import re
import socket
import time
import urllib.request
from pathlib import Path
from urllib.parse import urlencode

from .. import teams
from ..cluster import CA_FILE, PORTS, Cluster, url
from ..company import Company
from ..regions import ADDRESS
from ..system import HOST, Json, Process, Server, forward, wait_until
from .views import RESOURCES, View

OF_OLD = {
    "resources": View(f"{RESOURCES}?labels=team%3Dshop&limit=1000&fields=name,labels,health_status", "CRITICAL"),
    "events": View(f"{RESOURCES}/endpoint:acknowledged/events", "CRITICAL"),
    "alerts": View("/api/v2/alerts?filter=team%3Dshop", "Payments", "updatedAt endsAt"),
    "incident": View("/api/v1/incidents/1", "investigating", grows=True),
    "incidents": View("/api/v1/incidents", '"acknowledged_by": "', grows=True),
    "silences": View("/api/v2/silences", "endpoint:silenced"),
    "windows": View("/api/v1/infrastructure/maintenance", "sun"),
    "dashboard": View("/api/v1/dashboards/shop", "Orders"),
    "tokens": View("/api/v1/tokens", "reader"),
    "configuration versions": View("/api/v1/config/history", "applied.yaml", grows=True),
    "uptime": View("/api/v1/uptime/endpoint:acknowledged/timeline", "CRITICAL", "to duration_seconds", True),
    "agents": View("/api/v1/agents", "berlin", "node since spool_bytes version"),
    "agent tokens": View("/api/v1/agent-tokens", "expires"),
    "ping URL": View(f"{RESOURCES}/job:nightly/ping", "/ping/", "deadline"),
    "receivers": View("/api/v1/receivers", "added", "last_success"),
    "status page": View("/api/v1/status-pages", "Slow"),
    "action runs": View("/api/v1/action-runs", "diagnose"),
    "stopped actions": View("/api/v1/actions", '"by"'),
    "accepted ports": View(f"{RESOURCES}/host:ports/ports", "accepted"),
    "uptime of a removed resource": View("/api/v1/uptime/job:removed/timeline", "HEALTHY"),
    "objects": View("/api/v1/config/export", "own", "yaml", grows=True),
    "secrets": View("/api/v1/secrets", "own"),
    "overrides": View("/api/v1/schedules/duty/overrides", "own"),
    "users": View("/api/v1/users", "active"),
    "approvals": View("/api/v1/approvals", "second"),
    "notes": View("/api/v1/incidents/1", "core dumps", grows=True),
    "changes": View("/api/v1/changes?kind=deployment", "Release 41"),
    "findings": View("/api/v1/findings?resource_id=endpoint:api&state=pass", "endpoint:api", "checked_at"),
    "imports": View("/api/v1/findings/imports", "own"),
}
OF_NEW = {
    "teams": View("/api/v1/teams", "crew"),
    "members": View("/api/v1/teams/crew/members", "bob"),
    "escalation": View("/api/v1/teams/crew/on-call", "user:bob"),
    "adjustments": View("/api/v1/adjustments", "load1"),
    "machine": View("/api/v1/machines/host:rack", "job:joined"),
    "voters": View("/api/v1/cluster/voters", "5"),
    "shifts": View("/api/v1/schedules/duty", "added"),
    "resources of the team": View(f"{RESOURCES}?labels=team%3Dcrew&fields=name,labels,managed_by", "job:moved"),
    "faults": View(f"{RESOURCES}?labels=team%3Dshop&limit=1000&fields=faults", '"code"'),
}


def in_hours(hours: int) -> str:
    return time.strftime("%FT%TZ", time.gmtime(time.time() + hours * 3600))


def put_job(cluster: Cluster, name: str, team: str = "own", **keys: object) -> None:
    job = {"type": "SERVICE", "name": name, "labels": {"team": team}, "check": {"push": {"ttl": "1d"}}}
    cluster.request(f"{RESOURCES}/job:{name}", job | keys, "PUT")


def create_old(company: Company, server: Server, binaries: Path) -> None:
    """Creates all that 0.4.0 can store."""
    create_mutes_and_jobs(company, server)
    revoke_agent(company.cluster, binaries)
    create_suppression(company.cluster)
    enable_sections(company)
    create_objects(company.cluster, server)
    create_findings(company.cluster)
    respond_to_incidents(company)
    # This is last, because `config apply` then needs a second admin.
    request_approval(company)


def create_mutes_and_jobs(company: Company, server: Server) -> None:
    cluster = company.cluster
    cli = cluster.cli
    request = cluster.request
    company.tokens["reader"] = cli("token", "create", "--role=viewer", "--selector=team=shop", "reader").strip()
    cli("silence", "create", "-l", "resource_id=endpoint:silenced", "--for", "2h")
    cli("maintenance", "create", "move", "endpoint:planned", "--for", "2h")
    panel = {"title": "Orders", "kind": "line", "queries": [{"expr": "orders"}]}
    request("/api/v1/dashboards/shop", {"title": "Shop", "panels": [panel]}, "PUT")
    for name in ["nightly", "removed"]:
        request(f"{RESOURCES}/job:{name}", {"type": "SERVICE", "name": name, "check": {"push": {"ttl": "1d"}}}, "PUT")
        request(f"{RESOURCES}/job:{name}/observations", {"outcome": "ok"})
        headers = {"Authorization": f"Bearer {cluster.token}"}
        push = urllib.request.Request(f"{url('n1')}/metrics/job/{name}", b"pushed_bytes 5\n", headers)
        urllib.request.urlopen(push, timeout=10).close()
    request(f"{RESOURCES}/job:nightly/ping/rotate", method="POST")
    scan = {"ports": {"host": HOST, "scan": [server.server_port], "expect": []}}
    ports = {"type": "HOST", "name": "ports", "labels": {"team": "network"}, "interval": "5s", "check": scan}
    # A change of the interval stores the schedule that has ended.
    request(f"{RESOURCES}/host:ports", ports | {"interval": "10s"}, "PUT")
    request(f"{RESOURCES}/host:ports", ports, "PUT")
    cli("receiver", "create", "added", server.url, "--kind", "webhook", "-l", "team=added")
    cli("status-page", "post", "shop", "--title", "Slow", "--component", "Shop", "-m", "We are investigating.")
    cli("maintenance", "create", "patches", "job:nightly", "--schedule", "0 2 * * sun", "--for", "2h", "--yes")
    cli("maintenance", "skip", "patches")
    request("/api/v1/actions/diagnose/runs", {"resources": ["endpoint:load-0"]})
    wait_until("the action to succeed", lambda: "succeeded" in request("/api/v1/action-runs"), 60)
    cli("actions", "stop")
    wait_until("the port to be accepted", lambda: cli("ports", "accept", "host:ports", server.server_port), 60)
    request(f"{RESOURCES}/job:removed", method="DELETE")
    request("/metrics/job/removed", method="DELETE")
    request("/api/v1/admin/tsdb/delete_series?" + urlencode({"match[]": '{job="removed"}'}), method="POST")


def revoke_agent(cluster: Cluster, binaries: Path) -> None:
    token = cluster.json("agent", "token", "create", "--uses=2", "--expires-in=1d", "--label=team=network")["token"]
    options = f"--server {url('n2')} --name retired --data-dir retired --token {token}"
    retired = Process("retired", binaries / "bellwether-agent", *options.split())
    wait_until("an agent to be revoked", lambda: cluster.cli("agent", "delete", "retired") is not None)
    retired.stop()


def create_suppression(cluster: Cluster) -> None:
    for name, parents in {"parent": [], "child": ["job:parent"]}.items():
        put_job(cluster, name, failures=1, depends_on=parents)
        cluster.request(f"{RESOURCES}/job:{name}/observations", {"outcome": "warning" if parents else "critical"})
    # Only a change during the suppression is stored as a page that is still owed.
    wait_until("a suppression", lambda: json.loads(cluster.request(f"{RESOURCES}/job:child")).get("suppressed_by"))
    cluster.request(f"{RESOURCES}/job:child/observations", {"outcome": "critical"})


def enable_sections(company: Company) -> None:
    Path("encryption.keys").touch(0o600)
    Path("encryption.keys").write_bytes(base64.b64encode(os.urandom(32)))
    company.config |= {
        "backup": {"schedule": "0 3 * * *", "destination": os.path.abspath("scheduled-backups")},
        "encryption": {"key_file": os.path.abspath("encryption.keys")},
        "findings": {"enabled": True},
    }
    company.cluster.reconfigure(company.config)
    wait_until("a scheduled backup", lambda: list(Path("scheduled-backups").glob("*/manifest.json")))


def create_objects(cluster: Cluster, server: Server) -> None:
    authorization = {"authorization": {"credentials_secret": "own"}}
    objects = {
        "secrets": {"value": "a stored secret", "origins": [server.url]},
        "receivers": {"matchers": ["team=own"], "webhook_configs": [{"url": server.url, "http_config": authorization}]},
        "rule-groups": {"scope": "team=shop", "rules": [{"record": "own", "expr": "vector(1)"}]},
        "objectives": {"selector": "load=yes", "target_percent": 50},
        "scrape-jobs": {
            "probe_agent": "paris",
            "scrape_interval": "5s",
            "static_configs": [{"targets": [server.address]}],
        },
        "profiles": {"adjusts": "node", "limits": {"cpu_percent": 50}},
        # One that ends within a week would raise `BellwetherExpiring`.
        "exceptions": {
            "rule": "host-security-updates",
            "owner": "ann",
            "reason": "later",
            "expires": in_hours(30 * 24),
        },
        "status-pages": {"selector": "load=yes"},
    }
    for kind, body in objects.items():
        cluster.request(f"/api/v1/{kind}/own", body, "PUT")
    cluster.request("/api/v1/schedules/duty", {"starts": "2020-01-06 09:00", "rotation": ["own"]}, "PUT")
    cluster.cli("schedule", "override", "create", "duty", "own", "--for", "8h")
    cluster.request("/api/v1/changes", {"title": "Release 41", "kind": "deployment"})
    # Applied resources would replace those of the files, so this has only objects.
    group = {"name": "applied", "rules": [{"record": "applied", "expr": "vector(1)"}]}
    Path("applied.yaml").write_text(json.dumps({"alerts": {"rule_groups": [group]}}))
    cluster.cli("config", "apply", "applied.yaml")


def create_findings(cluster: Cluster) -> None:
    # A TLS server that every node reaches.
    forward(socket.create_server((HOST, PORTS["n1"])), ADDRESS["n1"])
    tls = {"address": f"{HOST}:{PORTS['n1']}", "server_name": "n1", "ca_secret": "ca"}
    origins = [f"https://{host}:{PORTS['n1']}" for host in [HOST, "n1"]]
    authority = {"value": Path(CA_FILE).read_text(), "origins": origins}
    cluster.request("/api/v1/secrets/ca", authority, "PUT")
    api = {"type": "ENDPOINT", "name": "api", "labels": {"team": "own"}, "interval": "1h", "check": {"tls": tls}}
    cluster.request(f"{RESOURCES}/endpoint:api", api, "PUT")
    machine = {"address": "own", "id": "own", "labels": {"cloud": "aws", "account": "own"}}
    cluster.request("/api/v1/findings/imports", {"name": "own", "resources": [machine]})
    findings = OF_OLD["findings"]
    wait_until("findings", lambda: findings.marker in cluster.request(findings.path))


def respond_to_incidents(company: Company) -> None:
    cluster = company.cluster
    teams.add_user(company, "ann", ["--role=operator", "--selector=team=shop"])
    sign_in(company)
    cluster.cli("incident", "note", 1, "core dumps", token=company.tokens["ann"])
    cluster.cli("incident", "assign", 1, "ann")
    cluster.cli("incident", "create", "By hand", "-l", "team=own")
    put_job(cluster, "paused", "shop")
    cluster.cli("resource", "pause", "job:paused")


def request_approval(company: Company) -> None:
    cluster = company.cluster
    company.config["auth"] = {"require_approval": True}
    cluster.write(company.config)
    # The section `auth` needs a restart.
    for node in PORTS:
        cluster.restart(node)
    cluster.cli("token", "create", "--role=admin", "second", node="n3", check=False)


def create_new(company: Company, server: Server) -> None:
    """Adds what 0.4.0 could not store."""
    cluster = company.cluster
    create_team(company, server)
    create_machine(cluster, server)
    ratio = {"target_percent": 50, "errors": "own", "total": "tills"}
    cluster.request("/api/v1/objectives/ratio", ratio, "PUT")
    cluster.cli("schedule", "edit", "duty", "--set", 'rotation=["own", "added"]')
    cluster.cli("schedule", "calendar", "duty", "--rotate")
    cluster.cli("cluster", "voters", 5)
    # Only the use of a token that lasts longer than a week is stored.
    expiring = cluster.cli("token", "create", "--role=viewer", "--expires-in=90d", "expiring").strip()
    cluster.request("/api/v1/me", token=expiring)
    adopt(company)


def create_team(company: Company, server: Server) -> None:
    cluster = company.cluster
    # A name has a stored generation only once a team of that name has been deleted.
    cluster.cli("team", "create", "crew")
    cluster.cli("team", "delete", "crew")
    cluster.cli("team", "create", "crew")
    link = cluster.cli("team", "invite", "crew", "bob", "--manager").strip()
    cluster.request("/auth/set-password", {"key": re.split("[#=]", link)[-1], "password": company.password})
    cluster.request("/api/v1/receivers/push", {"contacts": "only", "ntfy_configs": [{"url": server.url}]}, "PUT")
    cluster.cli("user", "contact", "set", "phone", "--via", "push", "--to", "bob", token=sign_in(company, "bob"))
    cluster.cli("team", "escalation", "crew", "user:bob")
    for team in ["own", "crew"]:
        put_job(cluster, "moved", team)


def create_machine(cluster: Cluster, server: Server) -> None:
    # The header is stored apart from the resource, as an inline key.
    check = {"http": {"url": server.url, "headers": {"X-Api-Key": "an inline key"}}}
    host = {"type": "HOST", "name": "rack", "labels": {"team": "own"}, "check": check}
    cluster.request(f"{RESOURCES}/host:rack", host | {"machine": "rack"}, "PUT")
    put_job(cluster, "joined")
    cluster.cli("machine", "join", "rack", "job:joined")
    cluster.cli("adjust", "host:berlin", "load1", "--warning", 1000)


def adopt(company: Company) -> None:
    """Moves a resource and an object from the API to the files, which stores what a rollback would return."""
    cluster = company.cluster
    put_job(cluster, "adopted")
    job = {"type": "SERVICE", "id": "job:adopted", "name": "adopted", "check": {"push": {"ttl": "1d"}}}
    page = {"name": "adopted", "selector": "load=yes"}
    cluster.request("/api/v1/status-pages/adopted", page, "PUT")
    window = {"name": "declared", "resource_ids": ["job:adopted"], "schedule": "0 2 * * sat", "duration": "2h"}
    sections: Json = {
        "resources": [*company.config["resources"], job | {"labels": {"team": "own"}}],
        "status_pages": [*company.config["status_pages"], page],
        "maintenance": [window],
    }
    # `company.config` remains that of 0.4.0, for the downgrade.
    cluster.reconfigure(company.config | sections)


def sign_in(company: Company, name: str = "ann") -> str:
    """Returns the token of a new session."""
    credentials = {"name": name, "password": company.password, "cookie": False}
    return str(json.loads(company.cluster.request("/auth/password", credentials))["token"])
