"""A service with metrics, whose logs are in VictoriaLogs and whose pipeline records each deployment."""

import json
import urllib.request

from ..company import Company, Fault, Page
from ..system import HOST, Process, Server, component, repeat

LOGS_ADDRESS = f"{HOST}:7454"
GOOD_VERSION = "1.4.1"
BAD_VERSION = "1.4.2"
LABELS = {"team": "shop", "service": "cart"}
RULE = {
    "alert": "CartErrors",
    "expr": '100 * sum by (team, service) (rate(cart_requests_total{code="500"}[30s]))'
    " / sum by (team, service) (rate(cart_requests_total[30s])) > 5",
    "for": "10s",
    "labels": {"severity": "critical"},
    "annotations": {"summary": 'The cart fails {{ $value | printf "%.0f" }}% of its requests'},
}


class Cart:
    def __init__(self) -> None:
        self.version = GOOD_VERSION
        self.requests = {200: 0, 500: 0}

    def respond(self, path: str, _: bytes) -> tuple[int, str]:
        """The health check passes in both versions, so only the error rate shows the fault."""
        if path != "/metrics":
            return 200, "ok"
        return 200, "".join(f'cart_requests_total{{code="{code}"}} {n}\n' for code, n in self.requests.items())

    def serve_customer(self) -> None:
        number = sum(self.requests.values())
        has_coupon = number % 3 == 0
        if has_coupon and self.version == BAD_VERSION:
            self.requests[500] += 1
            self.log("error", f'POST /carts/{number}/coupon?token=s{number:x} 500: column "discount" does not exist')
        else:
            self.requests[200] += 1
            self.log("info", f"GET /carts/{number} 200")

    def log(self, level: str, message: str) -> None:
        line = json.dumps({"_msg": message, "level": level, "version": self.version, **LABELS})
        url = f"http://{LOGS_ADDRESS}/insert/jsonline?_stream_fields=team,service"
        request = urllib.request.Request(url, line.encode(), {"Content-Type": "application/stream+json"})
        urllib.request.urlopen(request, timeout=5).close()


def start(company: Company) -> None:
    store = Process("victoria-logs", component("victoria-logs"), f"-httpListenAddr={LOGS_ADDRESS}")
    store.wait_for("started server")
    cart = Cart()
    server = Server(cart.respond)
    repeat(0.2, cart.serve_customer)

    def deploy(action: str, version: str) -> None:
        company.cluster.cli("change", "create", f"{action} {version}", "-l", "team=shop,service=cart")
        cart.version = version

    company.resource("shop", "ENDPOINT", "cart", url=server.url, labels=LABELS)
    targets = [{"targets": [server.address], "labels": LABELS}]
    company.scrape(job_name="cart", scope="team=shop", static_configs=targets)
    lines = ['service:="${labels.service}" level:error']
    company.config["history"]["log_stores"] = [
        {"name": "victoria", "type": "vlogs", "url": f"http://{LOGS_ADDRESS}", "lines": lines}
    ]
    company.rule("shop", "cart", RULE)
    company.faults["deployment"] = Fault(
        "A bad deployment breaks coupons; its incident shows the change, the error rate and the logs",
        Page("shop", "[Cc]art", "fails"),
        lambda: deploy("Deploy cart", BAD_VERSION),
        lambda: deploy("Roll back cart to", GOOD_VERSION),
    )
