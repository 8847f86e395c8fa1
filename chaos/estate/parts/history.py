"""VictoriaMetrics as the external store of the scraped samples."""

from ..company import Company
from ..system import HOST, Process, component

ADDRESS = f"{HOST}:7455"


def start(company: Company) -> None:
    options = [f"-httpListenAddr={ADDRESS}", "-dedup.minScrapeInterval=1ms"]
    company.store = Process("victoria-metrics", component("victoria-metrics"), *options)
    company.store.wait_for("started server")
    company.config.setdefault("history", {})["external"] = {
        "write": {"url": f"http://{ADDRESS}/api/v1/write"},
        "read": {"url": f"http://{ADDRESS}"},
    }
