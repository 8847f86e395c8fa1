"""Creates each kind of stored state, and lists the routes that show it."""

import base64
import json
import os
import socket
import time
import urllib.request
from pathlib import Path
from urllib.parse import urlencode

from .. import teams
from ..cluster import CA_FILE, PORTS, url
from ..company import Company
from ..regions import ADDRESS
from ..system import HOST, Process, Server, forward, wait_until
from .views import RESOURCES, View

OF_0_3 = {
    "resources": View(f"{RESOURCES}?labels=team%3Dshop&limit=1000&fields=name,labels,health_status", "CRITICAL"),
    "events": View(f"{RESOURCES}/endpoint:acknowledged/events", "CRITICAL"),
    "alerts": View("/api/v2/alerts?filter=team%3Dshop", "Payments", "updatedAt endsAt"),
    "incident": View("/api/v1/incidents/1", "investigating", grows=True),
    "incidents": View("/api/v1/incidents", '"acknowledged_by": "', grows=True),
    "silences": View("/api/v2/silences", "endpoint:silenced"),
    "windows": View("/api/v1/infrastructure/maintenance", "sun"),
    "dashboard": View("/api/v1/dashboards/shop", "Orders"),
    "tokens": View("/api/v1/tokens", "reader"),
    "configuration versions": View("/api/v1/config/history", "resources.yaml", grows=True),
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
}
OF_0_4 = {
    "objects": View("/api/v1/config/export", "own"),
    "secrets": View("/api/v1/secrets", "own"),
    "overrides": View("/api/v1/schedules/duty/overrides", "own"),
    "users": View("/api/v1/users", "active"),
    "approvals": View("/api/v1/approvals", "second"),
    "notes": View("/api/v1/incidents/1", "core dumps", grows=True),
    "changes": View("/api/v1/changes?kind=deployment", "Release 41"),
    "findings": View("/api/v1/findings?resource_id=endpoint:api&state=pass", "tls-weak-key", "checked_at"),
    "imports": View("/api/v1/findings/imports", "own"),
}


def in_hours(hours: int) -> str:
    return time.strftime("%FT%TZ", time.gmtime(time.time() + hours * 3600))


def create_old(company: Company, server: Server, binaries: Path) -> None:
    cluster = company.cluster
    cli = cluster.cli
    request = cluster.request
    company.tokens["reader"] = cli("token", "create", "--role=viewer", "--selector=team=shop", "reader").strip()
    cli("silence", "add", "resource_id=endpoint:silenced", "--for", "2h")
    cli("maintenance", "add", "move", "endpoint:planned", "--for", "2h")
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
    request(f"{RESOURCES}/host:ports", ports, "PUT")
    cli("notify", "add", "added", server.url, "--kind", "webhook", "--match", "team=added")
    cli("status-page", "post", "shop", "--title", "Slow", "--component", "Shop", "-m", "We are investigating.")
    cli("maintenance", "add", "patches", "job:nightly", "--schedule", "0 2 * * sun", "--for", "2h", "--yes")
    cli("maintenance", "skip", "patches")
    request("/api/v1/actions/diagnose/runs", {"resources": ["endpoint:load-0"]})
    wait_until("the action to succeed", lambda: "succeeded" in request("/api/v1/action-runs"), 60)
    cli("actions", "stop")
    wait_until("the port to be accepted", lambda: cli("ports", "accept", "host:ports", server.server_port), 60)
    request(f"{RESOURCES}/job:removed", method="DELETE")
    request("/metrics/job/removed", method="DELETE")
    request("/api/v1/admin/tsdb/delete_series?" + urlencode({"match[]": '{job="removed"}'}), method="POST")
    token = cluster.json("agent", "token", "create", "--uses=2", "--expires-in=1d", "--label=team=network")["token"]
    options = f"--server {url('n2')} --name retired --data-dir retired --token {token}"
    retired = Process("retired", binaries / "bellwether-agent", *options.split())
    wait_until("an agent to be revoked", lambda: cli("agent", "revoke", "retired") is not None)
    retired.stop()


def create_new(company: Company, server: Server) -> None:
    """Adds what 0.3.0 could not store."""
    cluster = company.cluster
    for name, parents in {"parent": [], "child": ["job:parent"]}.items():
        job = {"type": "SERVICE", "name": name, "labels": {"team": "own"}, "check": {"push": {"ttl": "1d"}}}
        cluster.request(f"{RESOURCES}/job:{name}", job | {"failures": 1, "depends_on": parents}, "PUT")
        cluster.request(f"{RESOURCES}/job:{name}/observations", {"outcome": "warning" if parents else "critical"})
    # Only a change during the suppression is stored as a page that is still owed.
    wait_until("a suppression", lambda: json.loads(cluster.request(f"{RESOURCES}/job:child")).get("suppressed_by"))
    cluster.request(f"{RESOURCES}/job:child/observations", {"outcome": "critical"})
    Path("encryption.keys").touch(0o600)
    Path("encryption.keys").write_bytes(base64.b64encode(os.urandom(32)))
    sections = {
        "backup": {"schedule": "0 3 * * *", "destination": os.path.abspath("scheduled-backups")},
        "encryption": {"key_file": os.path.abspath("encryption.keys")},
        "findings": {"enabled": True},
    }
    cluster.reconfigure(company.config | sections)
    wait_until("a scheduled backup", lambda: list(Path("scheduled-backups").glob("*/manifest.json")))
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
        "exceptions": {"rule": "host-security-updates", "owner": "ann", "reason": "later", "expires": in_hours(24)},
        "status-pages": {"selector": "load=yes"},
    }
    for kind, body in objects.items():
        cluster.request(f"/api/v1/{kind}/own", body, "PUT")
    cluster.request("/api/v1/schedules/duty", {"starts": "2020-01-06 09:00", "rotation": ["own"]}, "PUT")
    cluster.cli("schedule", "override", "create", "duty", "own", "--for", "8h")
    # A TLS server that every node reaches.
    forward(socket.create_server((HOST, PORTS["n1"])), ADDRESS["n1"])
    tls = {"address": f"{HOST}:{PORTS['n1']}", "server_name": "n1", "ca_secret": "ca"}
    authority = {"value": Path(CA_FILE).read_text(), "origins": [f"https://{tls['address']}"]}
    cluster.request("/api/v1/secrets/ca", authority, "PUT")
    api = {"type": "ENDPOINT", "name": "api", "labels": {"team": "own"}, "interval": "1h", "check": {"tls": tls}}
    cluster.request(f"{RESOURCES}/endpoint:api", api, "PUT")
    machine = {"address": "own", "id": "own", "labels": {"cloud": "aws", "account": "own"}}
    cluster.request("/api/v1/findings/imports", {"name": "own", "resources": [machine]})
    cluster.request("/api/v1/changes", {"title": "Release 41", "kind": "deployment"})
    teams.add_user(company, "ann", ["--role=operator", "--selector=team=shop"])
    sign_in(company)
    cluster.cli("incident", "note", 1, "core dumps", token=company.tokens["ann"])
    cluster.cli("incident", "assign", 1, "ann")
    cluster.cli("incident", "create", "By hand", "-l", "team=own")
    cluster.cli("resource", "pause", "endpoint:load-1")
    findings = OF_0_4["findings"]
    wait_until("findings", lambda: findings.marker in cluster.request(findings.path))
    # This needs a restart.
    cluster.write(company.config | sections | {"auth": {"require_approval": True}})
    for node in PORTS:
        cluster.restart(node)
    cluster.cli("token", "create", "--role=admin", "second", node="n3", check=False)


def sign_in(company: Company) -> None:
    company.cluster.request("/auth/password", {"name": "ann", "password": company.password})
