"""Web sites with metrics, a certificate and a status page."""

import json
import os
import time
from pathlib import Path

from ..company import Company, Fault, Page
from ..system import Process, Server, run

TLS_ADDRESS = "127.0.0.1:7443"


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

    def fault(name: str, title: str, page: Page | None) -> Fault:
        return Fault(title, page, lambda: broken.add(name), lambda: broken.remove(name))

    server = Server(respond)
    sites = ["shop", "search", "blog"]
    for name in sites:
        company.resource("shop", "ENDPOINT", name, url=f"{server.url}/{name}")
    components = [{"name": name.title(), "resources": [f"endpoint:{name}"]} for name in sites]
    company.config["status_pages"] = [{"name": "shop", "title": "Shop status", "components": components}]
    targets = [{"targets": [f"127.0.0.1:{server.server_port}"]}]
    company.scrape(job_name="shop", static_configs=targets)
    rule = {
        "alert": "PaymentsDeclined",
        "expr": "rate(payments_declined_total[30s]) > 1",
        "for": "10s",
        "labels": {"team": "shop", "severity": "critical"},
        "annotations": {"summary": "Payments are being declined"},
    }
    Path("rules.yml").write_text(json.dumps({"groups": [{"name": "shop", "rules": [rule]}]}))
    company.config["alerts"]["rule_files"] = ["rules.yml"]
    company.faults |= {
        "site": fault("shop", "The shop returns errors", Page("shop", "shop is", "503")),
        "hang": fault("search", "The search hangs", Page("shop", "search is", "time|within")),
        "payments": fault("payments", "Payments fail, which only a metric shows", Page("shop", "Payments", "eclined")),
        "deploy": company.in_maintenance("The blog is down for a deployment", "endpoint:blog", fault("blog", "", None)),
    }
    start_tls(company)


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
    openssl(f"{request} -subj /CN=login -addext subjectAltName=IP:127.0.0.1 -keyout login.key -out login.csr")
    issue("-days 90")
    serve = f"openssl s_server -www -quiet -accept {TLS_ADDRESS} -cert login.pem -key login.key"
    server = Process("login", *serve.split())
    # The checks of a cluster cannot name a `ca_file`.
    os.environ["SSL_CERT_FILE"] = str(Path("web-ca/ca.pem").resolve())
    company.resource("shop", "SERVICE", "login", address=TLS_ADDRESS, check={"tls": {}})
    company.faults["certificate"] = Fault(
        "The certificate of the login expires",
        Page("shop", "login is", "expired"),
        lambda: replace("-startdate 200101000000Z -enddate 200401000000Z"),
        lambda: replace("-days 90"),
    )
