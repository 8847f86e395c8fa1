"""Injects faults, and checks that each causes exactly one page for each affected team, and one recovery."""

import contextlib
import math
import re
import time
from dataclasses import dataclass, field

from .chat import Message
from .company import Company, Page
from .system import EstateError, log, wait_until

# The faults of a round overlap. Those after a slash start once the earlier ones have paged.
ROUNDS = [
    "switch",
    "failover+rollout+certificate",
    "branch+disk+missed-job+instance",
    "site+redis+container+payments/leader+hang",
    "node+lag+failed-job+region+deployment",
    "uplink+host+redis-full",
    "deploy+drain+release+stop-container+stop-instance+restart",
    "firmware",
]
# Secondary alerts wait a minute after their detection, so a fault must last longer to show them.
# The same applies after a repair.
HOLD_SECONDS = 130
PAGE_TIMEOUT = 180


@dataclass
class Outage:
    name: str
    expected: Page | None
    start: float
    repaired: float = math.inf
    pages: list[Message] = field(default_factory=list)
    recoveries: list[Message] = field(default_factory=list)

    def problems(self) -> list[str]:
        if not (expected := self.expected):
            return []
        checks = {
            f"{len(self.pages)} pages": len(self.pages) == 1,
            f"{len(self.recoveries)} recoveries": len(self.recoveries) == 1,
            "wrong channel": all(message.channel == expected.channel for message in self.pages + self.recoveries),
            "cause not named": all(re.search(expected.cause, page.title) for page in self.pages),
            "recovery before the repair": all(message.at >= self.repaired for message in self.recoveries),
        }
        return [problem for problem, passed in checks.items() if not passed]


def assign(messages: list[Message], outages: list[Outage]) -> list[Message]:
    """Assigns each message to the latest outage of its subject, and returns those that belong to none."""
    unexpected = []
    for outage in outages:
        outage.pages, outage.recoveries = [], []
    for message in messages:
        # A reason may mention other resources.
        subject = message.title.split(": ")[0]
        for outage in reversed(outages):
            if outage.expected and outage.start <= message.at and re.search(outage.expected.subject, subject):
                (outage.recoveries if subject.startswith("[RESOLVED") else outage.pages).append(message)
                break
        else:
            unexpected.append(message)
    return unexpected


class Drill:
    def __init__(self, company: Company) -> None:
        self.company = company
        self.outages: list[Outage] = []

    def inject(self, name: str) -> Outage:
        fault = self.company.faults[name]
        log(f"{time.strftime('%T')} {fault.title}")
        self.outages.append(outage := Outage(name, fault.page, time.time()))
        if fault.dependent_page:
            self.outages.append(Outage(name, fault.dependent_page, outage.start))
        fault.inject()
        return outage

    def repair(self, outage: Outage) -> None:
        log(f"{time.strftime('%T')} Repairing {outage.name}")
        for one in self.with_dependents([outage]):
            one.repaired = time.time()
        self.company.faults[outage.name].repair()

    def with_dependents(self, outages: list[Outage]) -> list[Outage]:
        injections = {(outage.name, outage.start) for outage in outages}
        return [outage for outage in self.outages if (outage.name, outage.start) in injections]

    def wait_for_messages(self, outages: list[Outage]) -> None:
        outages = self.with_dependents(outages)

        def have_arrived() -> bool:
            assign(self.company.chat.messages, self.outages)
            return all(
                o.pages if o.repaired == math.inf else o.recoveries or not o.pages for o in outages if o.expected
            )

        # The report shows what is missing.
        with contextlib.suppress(EstateError):
            wait_until("notifications", have_arrived, PAGE_TIMEOUT)

    def run_round(self, stages: str, hold: float) -> None:
        outages: list[Outage] = []
        for stage in stages.split("/"):
            outages += [self.inject(name) for name in stage.split("+") if name in self.company.faults]
            self.wait_for_messages(outages)
        if outages:
            time.sleep(max(0, outages[-1].start + hold - time.time()))
        for outage in outages:
            self.repair(outage)
        self.wait_for_messages(outages)
        self.company.cluster.wait_until_healthy()

    def report(self) -> bool:
        """Prints the results as a Markdown table, and returns whether all were as expected."""
        unexpected = assign(self.company.chat.messages, self.outages)
        print("| fault | expected | seen | seconds | result |\n|---|---|---|---|---|")
        for outage in self.outages:
            page, problems = outage.expected, outage.problems()
            if not page and any(outage.start <= m.at <= outage.repaired + HOLD_SECONDS for m in unexpected):
                problems = ["see the unexpected messages"]
            expected = f"#{page.channel} {page.subject}" if page else "nothing"
            seen = "; ".join(f"#{message.channel} {message.title}" for message in outage.pages) or "nothing"
            seconds = f"{outage.pages[0].at - outage.start:.0f}" if outage.pages else ""
            print(f"| {outage.name} | {expected} | {seen} | {seconds} | {', '.join(problems) or 'ok'} |")
        for message in unexpected:
            print(f"Unexpected: {message}")
        return not unexpected and not any(outage.problems() for outage in self.outages)


def fault_names(rounds: list[str]) -> set[str]:
    return set(re.split("[+/]", "+".join(rounds)))


def run(company: Company, rounds: list[str], hold: float) -> bool:
    drill = Drill(company)
    if missing := sorted(fault_names(rounds) - company.faults.keys()):
        print(f"Not run, because their parts were left out: {', '.join(missing)}")
    try:
        for stages in rounds:
            drill.run_round(stages, hold)
        time.sleep(HOLD_SECONDS)
    finally:
        passed = drill.report()
    return passed and bool(drill.outages)
