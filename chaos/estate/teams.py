"""The two teams that have their own users, tokens and receivers, as in docs/operate/teams.md."""

import copy
import re
import shlex
from pathlib import Path

from .cluster import CA_FILE, public_url
from .company import Company

# The user of each team has the team's name.
LIMITED = ["shop", "data"]


def configure(company: Company) -> None:
    company.config["quotas"] = [{"scope": f"team={team}"} for team in LIMITED]
    for receiver in company.config["alerts"]["receivers"]:
        if receiver["name"] in LIMITED:
            receiver["scope"] = f"team={receiver['name']}"


def invite(company: Company) -> None:
    add_user(company, "admin", ["--role=admin"])
    for team in LIMITED:
        add_user(company, team, ["--role=operator", f"--selector=team={team}"])


def accept(company: Company, invitation: str) -> None:
    cluster = copy.copy(company.cluster)
    # A development build on a busy machine takes many seconds to hash a password.
    cluster.timeout = 60
    key = re.split("[#=]", invitation.strip())[-1]
    cluster.request("/auth/set-password", {"key": key, "password": company.password})


def add_user(company: Company, name: str, rights: list[str]) -> None:
    """Creates a user and accepts the invitation. The script as-NAME runs commands with the same rights."""
    cluster = company.cluster
    accept(company, cluster.cli("user", "create", name, *rights))
    company.tokens[name] = cluster.cli("token", "create", f"{name}-cli", *rights).strip()
    Path(f"{name}.token").touch(0o600)
    Path(f"{name}.token").write_text(company.tokens[name])
    command = [
        f"BELLWETHER_SERVER={public_url('n1')}",
        f"BELLWETHER_CA_FILE={Path.cwd() / CA_FILE}",
        f"BELLWETHER_TOKEN_FILE={Path.cwd() / name}.token",
        str(cluster.binary),
    ]
    Path(f"as-{name}").touch(0o700)
    Path(f"as-{name}").write_text(f'#!/bin/sh\nexec env {shlex.join(command)} "$@"\n')
