"""Apache Pulsar, to which the nodes publish their events, and a consumer."""

import urllib.request

from .. import topic
from ..company import Company
from ..system import HOST, Process, component, wait_until

PORT = 7456
ADMIN_PORT = 7457
URL = f"pulsar://{HOST}:{PORT}"
ADMIN_URL = f"http://{HOST}:{ADMIN_PORT}"


def admin(path: str) -> bytes:
    with urllib.request.urlopen(f"{ADMIN_URL}/admin/v2/{path}", timeout=30) as response:
        return bytes(response.read())


def start(company: Company) -> None:
    python = component("pulsar-client")
    # Without its optimising compiler, the broker needs less CPU to start.
    broker = ["env", "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1", component("pulsar")]
    Process("pulsar", *broker, "pulsar", PORT, ADMIN_PORT, f"bindAddress={HOST}", f"advertisedAddress={HOST}")
    wait_until("Pulsar to start", lambda: admin("namespaces/public/default"), 600)
    company.config.setdefault("sinks", []).append({"pulsar": {"url": URL, "admin_url": ADMIN_URL, "topic": topic.NAME}})

    def subscribe() -> None:
        wait_until("the nodes to create the topic", lambda: admin(f"{topic.NAME.replace('://', '/')}/partitions"))
        company.topic = topic.Topic(python, URL)

    company.after_start.append(subscribe)
