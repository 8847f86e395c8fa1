"""The parts of the estate. Each `start` runs its servers, declares them to the monitor, and adds its faults."""

from .. import teams
from ..company import Company
from ..system import UnavailableError, log
from . import cart, cloud, history, job, kubernetes, monitor, office, postgres, pulsar, redis, support, web

PARTS = {
    "web": web.start,
    "cart": cart.start,
    "job": job.start,
    "support": support.start,
    "postgres": postgres.start,
    "redis": redis.start,
    "office": office.start,
    "kubernetes": kubernetes.start,
    "cloud": cloud.start,
    "history": history.start,
    "pulsar": pulsar.start,
}


def start(company: Company, names: list[str]) -> None:
    for name in names:
        log(f"Starting {name}")
        try:
            PARTS[name](company)
        except UnavailableError as reason:
            log(f"  left out: {reason}")
    log("Starting three Bellwether nodes")
    teams.configure(company)
    monitor.start(company)
    for step in company.after_start:
        step()
    teams.invite(company)
    company.cluster.wait_until_healthy()
