"""Web sites with metrics, queues, a certificate and a status page."""

import json
import os
import shutil
import time
from functools import partial
from pathlib import Path

from ..company import Company, Fault, Page
from ..regions import REGIONS
from ..system import HOST, Process, Server, log, run

TLS_ADDRESS = f"{HOST}:7443"


def start(company: Company) -> None:
    broken: set[str] = set()
    declined = 0

    def respond(path: str, _: bytes) -> tuple[int, str]:
        nonlocal declined
        if path == "/metrics":
            declined += 50 * ("payments" in broken)
            return 200, f"payments_declined_total {declined}\n"
        if path == "/search" and "search" in broken:
            time.sleep(10)
        return (503, "unavailable") if path[1:] in broken else (200, "ok")

    def fault(name: str, title: str, page: Page) -> Fault:
        return Fault(title, page, lambda: broken.add(name), lambda: broken.remove(name))

    server = Server(respond)
    sites = ["shop", "search", "blog"]
    for name in sites:
        company.resource("shop", "ENDPOINT", name, url=f"{server.url}/{name}")
    components = [{"name": name.title(), "resources": [f"endpoint:{name}"]} for name in sites]
    company.config["status_pages"] = [
        {"name": "shop", "scope": "team=shop", "title": "Shop status", "components": components}
    ]
    targets = [{"targets": [server.address]}]
    company.scrape(job_name="shop", scope="team=shop", static_configs=targets)
    rule = {
        "alert": "PaymentsDeclined",
        "expr": "rate(payments_declined_total[30s]) > 1",
        "for": "10s",
        "labels": {"severity": "critical"},
        "annotations": {"summary": "Payments are being declined"},
    }
    company.rule("shop", "shop", rule)
    blog = fault("blog", "", Page("shop", "blog is", "503"))
    company.faults |= {
        "site": fault("shop", "The shop returns errors", Page("shop", "shop is", "503")),
        "hang": fault("search", "The search hangs", Page("shop", "search is", "time|within")),
        "payments": fault("payments", "Payments fail, which only a metric shows", Page("shop", "Payments", "eclined")),
        "deploy": company.in_maintenance("The blog is down for a deployment", "endpoint:blog", blog),
    }
    start_orders(company)
    if shutil.which("openssl"):
        start_tls(company)
    else:
        log("  left out the certificate: openssl is not installed")


def start_orders(company: Company) -> None:
    """Adds a service with two queues, so that one resource can have two faults."""
    queues = {"parcels": 0, "refunds": 0}
    server = Server(lambda _path, _body: (200, json.dumps(queues)))
    check = {"http": {"assert": [{"json": f"$.{name}", "metric": name} for name in queues]}}
    limits = {f"value:{name}": {"critical": 100} for name in queues}
    company.resource("shop", "ENDPOINT", "orders", url=server.url, check=check, thresholds=limits)

    def backlog(title: str, queue: str, follows: str = "") -> Fault:
        fill = partial(queues.update, {queue: 500})
        drain = partial(queues.update, {queue: 0})
        return Fault(title, Page("shop", "orders is", queue), fill, drain, follows=follows)

    company.faults["queue"] = backlog("A queue of the order service backs up", "parcels")
    company.faults["second-queue"] = backlog("After `queue`, another queue backs up", "refunds", follows="queue")


def start_cdn(company: Company) -> None:
    """Adds a site that each region checks for itself, so that a region that is cut off shows as UNKNOWN."""
    server = Server(lambda _path, _body: (200, "ok"))
    for region in REGIONS.values():
        company.resource("shop", "ENDPOINT", f"cdn-{region}", url=server.url, region=region, probe_region=region)


def start_tls(company: Company) -> None:
    # Unlike `openssl x509`, `openssl ca` can issue a certificate with past dates in every version.
    Path("web-ca").mkdir()
    Path("web-ca/index").touch()
    Path("web-ca/config").write_text(
        "[ca]\ndefault_ca=own\n[own]\ndatabase=web-ca/index\nnew_certs_dir=web-ca\nserial=web-ca/serial\n"
        "certificate=web-ca/ca.pem\nprivate_key=web-ca/ca.key\ndefault_md=sha256\nunique_subject=no\n"
        "copy_extensions=copy\npolicy=names\n[names]\ncommonName=supplied\n"
    )

    def openssl(command: str) -> None:
        run("openssl", *command.split())

    def issue(period: str) -> None:
        openssl(f"ca -batch -config web-ca/config -create_serial -in login.csr -out login.pem -notext {period}")

    def replace(period: str) -> None:
        issue(period)
        server.kill()
        server.start()

    request = "req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    openssl(f"{request} -x509 -days 900 -subj /CN=company -keyout web-ca/ca.key -out web-ca/ca.pem")
    openssl(f"{request} -subj /CN=login -addext subjectAltName=IP:{HOST} -keyout login.key -out login.csr")
    # Backdated by an hour for clocks that are behind, as by public CAs.
    valid = time.strftime("-days 90 -startdate %y%m%d%H%M%SZ", time.gmtime(time.time() - 3600))
    issue(valid)
    serve = f"openssl s_server -www -quiet -accept {TLS_ADDRESS} -cert login.pem -key login.key"
    server = Process("login", *serve.split())
    # The checks of a cluster cannot name a `ca_file`.
    os.environ["SSL_CERT_FILE"] = str(Path("web-ca/ca.pem").resolve())
    company.resource("shop", "SERVICE", "login", address=TLS_ADDRESS, check={"tls": {}})
    company.faults["certificate"] = Fault(
        "The certificate of the login expires",
        Page("shop", "login is", "expired"),
        lambda: replace("-startdate 200101000000Z -enddate 200401000000Z"),
        lambda: replace(valid),
    )
