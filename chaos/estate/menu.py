"""The interactive demo."""

import select
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from . import teams
from .cluster import public_url
from .company import Company
from .regions import REGIONS
from .system import ISOLATED, EstateError, log


def show_access(company: Company) -> None:
    others = ", ".join(f"{REGIONS[node]}: {public_url(node)}" for node in ["n2", "n3"])
    log(f"\nDashboard      {public_url('n1')}/ui/ ({others})")
    if ISOLATED:
        log("               Your browser warns about the certificate, because the demo has its own CA.")
    log(f"Sign in        as admin, or as the team {' or '.join(teams.LIMITED)}, with the password {company.password}")
    log(f"Command line   {Path.cwd()}/as-admin status (also {', '.join(f'as-{team}' for team in teams.LIMITED)})")
    if "status_pages" in company.config:
        log(f"Status page    {public_url('n1')}/status/shop")
    log(f"Files          {Path.cwd()}: bellwether.yaml, the logs, and the full notifications in chat.log")


def show(company: Company, active: set[str]) -> None:
    for heading, planned in [
        ("Faults, which page each affected team once:", False),
        ("Planned work, which does not page:", True),
    ]:
        log(f"\n{heading}")
        for name, fault in company.faults.items():
            if (fault.page is None) == planned:
                log(f"  {name:15} {fault.title}{' (active)' * (name in active)}")
    log(f"\nCommands:\n  {'reload':15} Copy bellwether.yaml to the nodes after you have edited it, and reload")
    if company.topic:
        log(f"  {'topic':15} Verify that the Pulsar consumer has received every event, in order")
    show_access(company)
    log("\nType a name to start it, and again to end it. Enter shows this menu. Ctrl-C stops everything.")


def read_lines() -> Iterator[str]:
    """Polls standard input, because a Ctrl-C that another thread receives would not interrupt a blocking read."""
    with open(sys.stdin.fileno(), "rb", buffering=0, closefd=False) as stdin:
        while True:
            if select.select([stdin], [], [], 0.5)[0]:
                if not (line := stdin.readline()):
                    return
                yield line.decode(errors="replace")


def execute(company: Company, active: set[str], name: str) -> None:
    if not name:
        show(company, active)
    elif name == "reload":
        company.cluster.distribute()
        log(company.cluster.cli("config", "reload").strip())
    elif name == "topic" and company.topic:
        log(company.topic.verify(seconds=10))
    elif fault := company.faults.get(name):
        if fault.follows and active.isdisjoint([name, fault.follows]):
            log(f"Start `{fault.follows}` first, and wait for its page.")
            return
        (fault.repair if name in active else fault.inject)()
        active ^= {name}
        log(f"{'Started' if name in active else 'Ended'}: {fault.title}")
    else:
        log(f"Unknown name `{name}`. Press Enter for the menu.")


def run(company: Company) -> None:
    active: set[str] = set()
    show(company, active)
    for line in read_lines():
        name = line.strip().lower()
        try:
            execute(company, active, name)
        except (EstateError, OSError) as error:
            log(f"{name} failed{', perhaps because of an active fault' * bool(active)}: {error}")
    while not sys.stdin.isatty():
        time.sleep(0.5)
