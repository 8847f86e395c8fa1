"""The interactive demo."""

import select
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from .cluster import url
from .company import Company
from .system import EstateError, log


def show(company: Company, active: set[str]) -> None:
    for heading, planned in [
        ("Faults, which page each affected team once:", False),
        ("Planned work, which does not page:", True),
    ]:
        log(f"\n{heading}")
        for name, fault in company.faults.items():
            if (fault.page is None) == planned:
                log(f"  {name:15} {fault.title}{' (active)' * (name in active)}")
    log("\nType a name to start it, and again to end it. Enter shows this menu. Ctrl-C stops everything.")


def read_lines() -> Iterator[str]:
    """Polls standard input, because a Ctrl-C that another thread receives would not interrupt a blocking read."""
    with open(sys.stdin.fileno(), "rb", buffering=0, closefd=False) as stdin:
        while True:
            if select.select([stdin], [], [], 0.5)[0]:
                if not (line := stdin.readline()):
                    return
                yield line.decode(errors="replace")


def run(company: Company) -> None:
    log(f"\nDashboard      {url('n1')}/ui/ (the other nodes: {url('n2')}, {url('n3')})")
    if "status_pages" in company.config:
        log(f"Status page    {url('n1')}/status/shop")
    log(f"Command line   {company.cluster.binary} status")
    log(f"Chat           appears below, and in full in chat.log\nFiles          {Path.cwd()}")
    active: set[str] = set()
    show(company, active)
    for line in read_lines():
        name = line.strip().lower()
        if not name:
            show(company, active)
        elif not (fault := company.faults.get(name)):
            log(f"Unknown name `{name}`. Press Enter for the menu.")
        else:
            try:
                (fault.repair if name in active else fault.inject)()
                active ^= {name}
                log(f"{'Started' if name in active else 'Ended'}: {fault.title}")
            except (EstateError, OSError) as error:
                log(f"{name} failed, perhaps because of another active fault: {error}")
    while not sys.stdin.isatty():
        time.sleep(0.5)
