"""Many HTTP checks, whose target counts them independently of the monitor."""

import json
import math
import time
from collections import Counter, defaultdict
from datetime import datetime
from pathlib import Path

from .company import Company
from .system import Server

INTERVAL = 10
# The schedule is inferred from requests, which arrive slightly late.
TOLERANCE = 0.2


def count_slots(requests: list[float], end: float) -> tuple[int, int]:
    """Returns how many checks were due from the first request until `end`, and how many of them sent a request."""
    middle, half = requests[len(requests) // 2], INTERVAL / 2
    offsets = sorted((at - middle + half) % INTERVAL - half for at in requests)
    anchor = middle + offsets[len(offsets) // 4]
    slots = {math.floor((at - anchor + TOLERANCE) / INTERVAL) for at in requests}
    due = range(min(slots), math.ceil((end - anchor) / INTERVAL))
    return len(due), len(slots.intersection(due))


class Load:
    def __init__(self, company: Company, agents: list[str]) -> None:
        """`agents` has the agent of each check, or "" for the nodes."""
        self.cluster = company.cluster
        self.agents = agents
        self.requests: dict[str, list[float]] = defaultdict(list)
        server = Server(self._respond)
        for n, agent in enumerate(agents):
            keys = {"url": f"{server.url}/{n}", "interval": f"{INTERVAL}s", "labels": {"team": "shop", "load": "yes"}}
            company.resource("shop", "ENDPOINT", f"load-{n}", **keys, **({"probe_agent": agent} if agent else {}))

    def _respond(self, path: str, _: bytes) -> tuple[int, str]:
        self.requests[path[1:]].append(time.time())
        return 200, "ok"

    def report(self) -> bool:
        """Prints both counts. Returns whether they agree, and every check ran."""
        Path("requests.json").write_text(json.dumps(self.requests))
        total: Counter[str] = Counter()
        reasons: Counter[str] = Counter()
        for n, agent in enumerate(self.agents):
            own = json.loads(self.cluster.request(f"/api/v1/coverage?resource_id=endpoint:load-{n}&since=7d"))
            end = datetime.fromisoformat(own["to"].replace("Z", "+00:00")).timestamp()
            due, sent = count_slots(self.requests[str(n)], end)
            recorded = own["ok"] + own["failed"]
            # A check that is due right at the end may be counted on one side only.
            differs = abs(due - own["expected"]) > 1 or due - sent != own["expected"] - recorded
            total.update(due=due, sent=sent, expected=own["expected"], recorded=recorded, differs=differs)
            reasons.update(own["missed"])
            if differs or recorded < own["expected"]:
                print(f"load-{n} on {agent or 'the nodes'}: the target got {sent} of {due}; {own}")
        uptime = total["recorded"] / total["expected"]
        print(f"Checks by Bellwether's count: {total['recorded']} of {total['expected']}, {uptime:.4%}")
        print(f"Checks by the target's count: {total['sent']} of {total['due']}, {total['sent'] / total['due']:.4%}")
        print(f"Missed checks by reason: {dict(reasons)}")
        print(f"Resources whose counts differ: {total['differs']} of {len(self.agents)}")
        return uptime == 1 and not total["differs"]
