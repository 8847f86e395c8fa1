"""Nightly jobs that report to ping URLs. They run every ten seconds, so that a missed run shows quickly."""

import json
from urllib.parse import urlsplit

from ..company import Company, Fault, Page
from ..system import repeat, wait_until


def start(company: Company) -> None:
    # The exit code of each job that runs.
    codes = {"backup": 0, "invoices": 0}
    for name in codes:
        company.resource("data", "SERVICE", name, check={"push": {"ttl": "40s", "on_missed": "critical"}})

    def schedule(name: str) -> None:
        request, route = company.cluster.request, f"/api/v1/infrastructure/resources/service:{name}"
        wait_until(f"service:{name} to be declared", lambda: request(route))
        path = urlsplit(json.loads(request(route))["ping_url"]).path
        repeat(10, lambda: (code := codes.get(name)) is None or request(f"{path}/{code}"))

    company.cluster.after_bootstrap += [lambda: schedule("backup"), lambda: schedule("invoices")]
    company.faults["missed-job"] = Fault(
        "The backup does not run",
        Page("data", "backup is", "report"),
        lambda: codes.pop("backup"),
        lambda: codes.update(backup=0),
    )
    company.faults["failed-job"] = Fault(
        "The invoice job fails",
        Page("data", "invoices is", "code 3"),
        lambda: codes.update(invoices=3),
        lambda: codes.update(invoices=0),
    )
