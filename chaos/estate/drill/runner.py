"""Runs rounds, and records what it has injected. A step that fails is reported, and the run continues."""

import contextlib
import json
import math
import re
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from ..company import Company
from ..parts.monitor import FAULTS, Kind, others
from ..system import EstateError, log, wait_until
from .report import Report, Result
from .rounds import LONG_SECONDS, ROLES, SYSTEM_OF, Moment, Round
from .verdict import PAGE_TIMEOUT, RECOVERY_TIMEOUT, Count, Disruption, Finding, Outage, Verdict

# Secondary alerts wait a minute after their detection, so an outage must last longer to show them.
# The same applies after a repair.
HOLD_SECONDS = 130
# That minute, and the time to send the page.
SECONDARY_SECONDS = 75


def announce(text: str) -> None:
    log(f"{time.strftime('%T')} {text}")


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.time()))


class Drill:
    def __init__(self, company: Company) -> None:
        self.company = company
        self.outages: list[Outage] = []
        self.disruptions: list[Disruption] = []
        # By the time of their start.
        self.rounds: dict[float, Round] = {}
        self.failed_steps: list[Finding] = []
        self.notes: list[str] = []
        # Each waits for the page of a first fault.
        self.second_faults: list[threading.Thread] = []
        self.leader = "n1"

    @contextlib.contextmanager
    def step(self, name: str) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            announce(f"Failed: {name}: {error!r}")
            self.failed_steps.append(Finding(Count.FAILED_STEP, time.time(), f"{name}: {error!r}"))

    def inject(self, name: str, first: Outage | None = None) -> Outage:
        fault = self.company.faults[name]
        announce(fault.title)
        outage = Outage(
            name, fault.page, time.time(), muted=fault.muted_page, previous_channel=fault.previous_channel, first=first
        )
        self.outages.append(outage)
        if fault.dependent_page:
            self.outages.append(Outage(name, fault.dependent_page, outage.start))
        with self.step(name):
            fault.inject()
        return outage

    def begin(self, name: str) -> Outage:
        """Injects an outage. For a second fault, it injects and returns the first, and leaves the rest to a thread."""
        if not (follows := self.company.faults[name].follows):
            return self.inject(name)
        first = self.inject(follows)

        def inject_after_page() -> None:
            while not self.verdict().pages(first) and time.time() < self.verdict().next_deadline(first):
                time.sleep(1)
            self.inject(name, first)

        thread = threading.Thread(target=inject_after_page, daemon=True)
        thread.start()
        self.second_faults.append(thread)
        return first

    def repair(self, outage: Outage) -> None:
        related = self.with_dependents([outage])
        for one in related:
            one.repaired = time.time()
        for name in dict.fromkeys(one.name for one in related):
            announce(f"Repairing {name}")
            with self.step(f"the repair of {name}"):
                self.company.faults[name].repair()

    def with_dependents(self, outages: list[Outage]) -> list[Outage]:
        """Adds the pages of other teams, and the second faults."""
        injections = {(outage.name, outage.start) for outage in outages}
        return [one for one in self.outages if (one.name, one.start) in injections or one.first in outages]

    def verdict(self) -> Verdict:
        return Verdict(list(self.company.chat.messages), self.outages, self.disruptions)

    def wait_for(self, condition: Callable[[Verdict], bool], seconds: float) -> None:
        """Gives up silently, because the report shows what is missing."""
        deadline = time.time() + seconds
        judged = -1
        while time.time() < deadline:
            received = len(self.company.chat.messages)
            if received != judged and condition(self.verdict()):
                return
            judged = received
            time.sleep(0.2)

    def wait_for_messages(self, outages: list[Outage]) -> None:
        outages = self.with_dependents(outages)
        deadline = max(map(self.verdict().next_deadline, outages), default=0)
        self.wait_for(lambda verdict: all(map(verdict.is_settled, outages)), deadline - time.time())

    def wait_for_detection(self, outages: list[Outage]) -> None:
        subjects = [outage.expected.subject for outage in outages if outage.expected]

        def has_fired() -> bool:
            alerts = json.loads(self.company.cluster.request("/api/v2/alerts"))
            titles = [f"[FIRING] {alert['annotations'].get('summary')}" for alert in alerts]
            return any(re.search(subject, title) for subject in subjects for title in titles)

        with self.step("detection"):
            wait_until("an alert", lambda: not subjects or has_fired(), PAGE_TIMEOUT)

    def disrupt(self, plan: Round, meanwhile: Callable[[], list[Outage]]) -> list[Outage]:
        """Applies the fault of the monitor. `meanwhile` injects or repairs outages, and returns them."""
        fault = FAULTS[plan.fault]
        node = [self.leader, *others(self.leader)][ROLES.index(plan.role)]
        announce(f"Fault of the monitor: {plan.fault} at {node}")
        self.disruptions.append(disruption := Disruption(fault, node, plan.seconds >= LONG_SECONDS, time.time()))
        # A thread, because restarts and reloads take their time.
        with ThreadPoolExecutor() as pool:
            outages = pool.submit(meanwhile)
            with self.step(plan.fault), fault.apply(self.company, node):
                sleep_until(disruption.start + plan.seconds)
                # Healing would deliver the messages that the fault holds back, and so hide their loss.
                if disruption.is_long:
                    self.wait_for_messages([one for one in outages.result() if not disruption.blocks(one.name)])
                    self.wait_for(lambda verdict: not verdict.missing(disruption), PAGE_TIMEOUT - LONG_SECONDS)
                announce(f"Healing {plan.fault}")
                disruption.end = time.time()
            disruption.end = min(disruption.end, time.time())
        return outages.result()

    def run_round(self, plan: Round, hold: float) -> None:
        """Ends with the repairs, so the recoveries overlap the next round unless it needs the same systems."""
        related = {other for name in plan.outages for other in SYSTEM_OF[name]}
        self.wait_for_messages([outage for outage in self.outages if outage.name in related])
        self.rounds[time.time()] = plan
        announce(f"Round {len(self.rounds)}: {plan}")
        # Asking later would delay the fault past its moment.
        with self.step("finding the leader"):
            self.leader = self.company.cluster.leader()
        moment = plan.moment if plan.fault else None

        def inject() -> list[Outage]:
            time.sleep(plan.delay if moment is Moment.BEFORE else 0)
            return [self.begin(name) for name in plan.outages]

        def repair() -> list[Outage]:
            time.sleep(plan.delay if moment is Moment.RECOVERY else 0)
            for outage in outages:
                self.repair(outage)
            return outages

        outages = self.disrupt(plan, inject) if moment is Moment.BEFORE else inject()
        if moment is Moment.DETECTED:
            self.wait_for_detection(outages)
            time.sleep(plan.delay)
            self.disrupt(plan, lambda: outages)
        while self.second_faults:
            self.second_faults.pop().join()
        self.wait_for_messages(outages)
        if moment is Moment.RECOVERY:
            sleep_until(outages[-1].start + hold - plan.delay)
            self.disrupt(plan, repair)
        else:
            sleep_until(outages[-1].start + hold)
            if moment and FAULTS[plan.fault].kind is Kind.QUORUM:
                sleep_until(self.disruptions[-1].end + min(hold, SECONDARY_SECONDS))
            repair()
        self.restore_cluster()

    def restore_cluster(self) -> None:
        for name, process in self.company.cluster.nodes.items():
            with self.step(name):
                if not process.is_running():
                    process.start()
                    raise EstateError(f"it was not running; see {process.log}")
        with self.step("the cluster"):
            self.company.cluster.wait_until_redundant()

    def finish(self) -> None:
        """Waits for the last recoveries and for late pages, and verifies the topic."""
        end = time.time() + HOLD_SECONDS
        self.wait_for_messages(self.outages)
        self.wait_for(lambda verdict: not verdict.firing(), RECOVERY_TIMEOUT)
        sleep_until(end)
        with self.step("the estate"):
            self.company.cluster.wait_until_healthy()
        with self.step("Pulsar"):
            self.notes.append(self.company.topic.verify() if self.company.topic else "Pulsar: left out")

    def results(self, now: float) -> Report:
        results = [
            Result(str(plan), FAULTS[plan.fault].kind.value if plan.fault else "none", start)
            for start, plan in (self.rounds or {0: Round([outage.name for outage in self.outages])}).items()
        ]

        def result_at(at: float) -> Result:
            return next((result for result in reversed(results) if result.start <= at), results[0])

        verdict = self.verdict()
        for finding in [*verdict.findings(now), *self.failed_steps]:
            result_at(finding.at).findings.setdefault(finding.count.value, []).append(finding.text)
        for outage in self.outages:
            for page in verdict.pages(outage)[:1]:
                name = f"{outage.name} #{page.message.channel}"
                result_at(outage.start).seconds[name] = page.message.at - outage.start
        return Report(results, self.notes)

    def report(self, now: float = math.inf) -> bool:
        """Prints and saves the results, and returns whether all were as expected."""
        report = self.results(now)
        report.save()
        print(report)
        return report.has_passed()
