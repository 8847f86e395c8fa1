"""Compares the messages with what was injected, by the rules of docs/reference/alerting.md.

Every message of the run is judged, however late it comes. One that nothing explains is a false page.
"""

import itertools
import math
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import StrEnum

from ..chat import Message
from ..company import Page
from ..parts.monitor import Kind, MonitorFault
from . import notices
from .notices import Notice

# The slowest outage takes 80 s, and after a failover agents and jobs get a minute or more to reconnect.
PAGE_TIMEOUT = 180
# After an outage of the monitor or its store, the alerts of rules keep firing for three minutes.
RECOVERY_TIMEOUT = PAGE_TIMEOUT + 60
# An alert about the monitor waits a minute, of which up to half passes until the monitor trusts the repair.
MIN_ALERT_SECONDS = 30
# A node without a quorum pages for outages after this time.
MIN_UNCONFIRMED_SECONDS = 20
# `node` and `lag` become CRITICAL after this time, which pages again.
WORSE_SECONDS = 300
# These need the history store.
RULES = {"payments", "deployment"}
# A node detects these without a quorum, because they need no rule, source, agent or pushed report.
CHECKS = {
    *("site", "hang", "certificate", "queue", "second-queue", "on-call", "handover"),
    *("redis", "redis-full", "failover", "lag", "host", "machine"),
}
# Without a quorum no source reports the switch, so the host behind it pages.
SYMPTOMS = {"switch": "printer is", "firmware": "printer is"}
# If the quorum is lost before a second view has failed, the first one pages with its own finding.
FIRST_FINDINGS = {"machine": "no reply to|timed out while connecting"}
# These cut an agent off. After three minutes, the other teams whose checks it runs may get a copy for owners.
BLINDED_TEAMS = {"branch": ["shop", "platform"], "switch": ["platform"]}
BLIND_SECONDS = 180


class Count(StrEnum):
    MISSED = "missed"
    FALSE = "false"
    REPEATED = "repeated"
    MISROUTED = "misrouted"
    NO_CAUSE = "cause not named"
    NOT_RESOLVED = "not resolved"
    FAILED_STEP = "failed steps"
    # These are no failures.
    MARKED = "marked repeats"
    UNCONFIRMED = "unconfirmed"
    MISSED_MUTE = "unaware of a mute"
    OWN = "about the monitor"

    @property
    def is_failure(self) -> bool:
        return self not in (Count.MARKED, Count.UNCONFIRMED, Count.MISSED_MUTE, Count.OWN)


@dataclass(frozen=True)
class Finding:
    count: Count
    # A time in the round that it belongs to.
    at: float
    text: str


@dataclass(eq=False)
class Outage:
    name: str
    expected: Page | None
    start: float
    repaired: float = math.inf
    # The page that a mute, made at `start`, prevents.
    muted: Page | None = None
    # The person who was on call until `start`.
    previous_channel: str = ""
    # The open outage of the same resource that this one adds a fault to. Both end with the recovery of that one.
    first: Outage | None = None
    # The page is a copy for owners. It is not required, because a fault of the monitor restarts its wait.
    is_copy: bool = False

    def copies(self) -> list[Outage]:
        start = self.start + BLIND_SECONDS
        teams = BLINDED_TEAMS.get(self.name, []) if start < self.repaired else []
        return [replace(self, expected=Page(team, "", "agent"), start=start, is_copy=True) for team in teams]

    def explains(self, notice: Notice) -> bool:
        if not self.expected or notice.message.at < self.start or notice.own_alert:
            return False
        if self.is_copy:
            return "copy_for=owner" in notice.labels and notice.message.channel == self.expected.channel
        # Any other message about the resource belongs to the first fault, where a page counts as a repeat.
        if self.first and not (notice.is_firing and re.search(self.expected.cause, notice.summary)):
            return False
        symptom = SYMPTOMS.get(self.name) if notice.unconfirmed_by else None
        return any(re.search(subject, notice.subject) for subject in [self.expected.subject, symptom] if subject)


@dataclass(eq=False)
class Disruption:
    """A period with a fault of the monitor."""

    fault: MonitorFault
    node: str
    is_long: bool
    start: float
    end: float = math.inf

    def blocks(self, outage: str) -> bool:
        return self.fault.blocks or (self.fault.kind is Kind.STORE and outage in RULES)

    def has_cut_off(self, notice: Notice) -> bool:
        """True if this fault's node has sent the notice while it could not learn of changes."""
        is_cut_off = "AlertingDown" in (self.fault.alert, *self.fault.optional)
        return is_cut_off and notice.unconfirmed_by == self.node and notice.message.at < self.end


class Verdict:
    def __init__(self, messages: list[Message], outages: list[Outage], disruptions: list[Disruption]) -> None:
        self.outages = [outage for outage in outages if outage.expected]
        self.copies = [copy for outage in self.outages for copy in outage.copies()]
        self.planned = [replace(outage, expected=outage.muted) for outage in outages if outage.muted]
        self.disruptions = disruptions
        self.notices = notices.read(messages)
        self.by_cause: dict[Outage | Disruption | None, list[Notice]] = defaultdict(list)
        open_causes: dict[str, Outage | Disruption | None] = {}
        for notice in self.notices:
            cause = open_causes.pop(notice.key) if notice.key in open_causes else self.cause_of(notice)
            if notice.is_firing and not isinstance(cause, Outage):
                open_causes[notice.key] = cause
            self.by_cause[cause].append(notice)

    def cause_of(self, notice: Notice) -> Outage | Disruption | None:
        at = notice.message.at
        outage = self.outage_of(notice)
        for one in self.disruptions:
            if not outage and self.missed_mute(notice, one):
                return one
        if not notice.own_alert and not (notice.unconfirmed_by and outage):
            return outage
        min_seconds = MIN_ALERT_SECONDS if notice.own_alert else MIN_UNCONFIRMED_SECONDS
        for one in reversed(self.disruptions):
            is_in_time = one.start + min_seconds <= min(at, one.end) and at <= self.deadline(one.end)
            if is_in_time and (notice.own_alert or "AlertingDown") in (one.fault.alert, *one.fault.optional):
                return one
        return None

    def outage_of(self, notice: Notice) -> Outage | None:
        for outage in filter(lambda outage: outage.explains(notice), reversed(self.outages + self.copies)):
            if notice.message.at <= self.deadline(outage.repaired, outage.name, RECOVERY_TIMEOUT):
                return outage
        return None

    def missed_mute(self, notice: Notice, disruption: Disruption) -> Outage | None:
        """Returns the planned work that a node has paged for while it was cut off, if it was muted after the cut."""
        if not disruption.has_cut_off(notice):
            return None
        return next((work for work in self.planned if work.start >= disruption.start and work.explains(notice)), None)

    def deadline(self, since: float, outage: str = "", timeout: float = PAGE_TIMEOUT) -> float:
        """The timeout starts again after a fault during which no message is promised."""
        for one in self.disruptions:
            if one.blocks(outage) and one.start < since + timeout:
                since = max(since, one.end)
        return since + timeout

    def next_deadline(self, outage: Outage) -> float:
        """Returns the deadline of the page, or after the repair that of the recovery."""
        if outage.repaired < math.inf:
            return self.deadline(outage.repaired, outage.name, RECOVERY_TIMEOUT)
        return self.deadline(outage.start, outage.name)

    def pages(self, outage: Outage) -> list[Notice]:
        return [notice for notice in self.by_cause[outage] if notice.is_firing]

    def is_open(self, outage: Outage) -> bool:
        if outage.first:
            return False
        faults = [outage, *(one for one in self.outages if one.first is outage)]
        listed = sorted((notice for one in faults for notice in self.by_cause[one]), key=lambda one: one.message.at)
        return any(notice.is_firing for notice in listed[-1:])

    def is_settled(self, outage: Outage) -> bool:
        """True if the latest message that the outage calls for has arrived."""
        if outage.repaired < math.inf:
            return not self.is_open(outage)
        return not outage.expected or bool(self.pages(outage))

    def firing(self, at: float = math.inf) -> list[Notice]:
        """Returns the unconfirmed alerts, and those about the monitor, that were open at a time."""
        latest = {notice.key: notice for notice in self.notices if notice.message.at <= at}
        return [
            notice for notice in latest.values() if notice.is_firing and (notice.own_alert or notice.unconfirmed_by)
        ]

    def missing(self, disruption: Disruption) -> list[str]:
        """Returns what a long fault must have sent by its end, apart from the cluster's pages, and has not."""
        if not disruption.is_long:
            return []
        firing = self.firing(disruption.end)
        missing = []
        if (alert := disruption.fault.alert) and all(notice.own_alert != alert for notice in firing):
            missing.append(f"Bellwether{alert}")
        if disruption.fault.kind is Kind.QUORUM:
            for outage in self.outages:
                is_due = outage.name in CHECKS and outage.start < disruption.end <= outage.repaired
                is_paged = any(page.message.at < disruption.end for page in self.pages(outage))
                if is_due and not is_paged and not any(map(outage.explains, firing)):
                    missing.append(f"the unconfirmed page for {outage.name}")
        return missing

    def findings(self, now: float) -> Iterator[Finding]:
        """Leaves out the messages that can still arrive in time after `now`."""
        yield from (finding(Count.FALSE, notice) for notice in without_recoveries(self.by_cause[None]))
        for outage in self.outages + self.copies:
            yield from self.judge_outage(outage, now)
        for disruption in self.disruptions:
            yield from self.judge_disruption(disruption, now)

    def judge_outage(self, outage: Outage, now: float) -> Iterator[Finding]:
        assert outage.expected
        pages = self.pages(outage)
        if not outage.is_copy and (pages[0].message.at if pages else now) > self.deadline(outage.start, outage.name):
            yield Finding(Count.MISSED, outage.start, f"{outage.name} for #{outage.expected.channel}")
        if self.is_open(outage) and now > self.deadline(outage.repaired, outage.name, RECOVERY_TIMEOUT):
            yield Finding(Count.NOT_RESOLVED, outage.start, outage.name)
        for notice in self.by_cause[outage]:
            if notice.message.channel != outage.expected.channel:
                yield finding(Count.MISROUTED, notice)
            elif notice.is_firing and not self.names_cause(outage, notice):
                yield finding(Count.NO_CAUSE, notice)
            elif not notice.is_firing and notice.message.at < outage.repaired:
                yield finding(Count.FALSE, notice)
        for earlier, page in itertools.pairwise(pages):
            is_worse = "WARNING" in earlier.subject and "CRITICAL" in page.subject
            if not (is_worse and page.message.at > outage.start + WORSE_SECONDS):
                yield self.repeat(page)
        for earlier, notice in itertools.pairwise(self.by_cause[outage]):
            if not earlier.is_firing and not notice.is_firing:
                yield self.repeat(notice)

    def names_cause(self, outage: Outage, page: Notice) -> bool:
        assert outage.expected
        causes = [outage.expected.cause]
        losses = (one for one in self.disruptions if one.fault.kind is Kind.QUORUM)
        if outage.name in FIRST_FINDINGS and any(outage.start < one.start < page.message.at for one in losses):
            causes.append(FIRST_FINDINGS[outage.name])
        return any(re.search(cause, page.summary) for cause in causes)

    def judge_disruption(self, disruption: Disruption, now: float) -> Iterator[Finding]:
        if now > disruption.end:
            yield from (Finding(Count.MISSED, disruption.start, text) for text in self.missing(disruption))
        seen = set()
        for notice in without_recoveries(self.by_cause[disruption]):
            count = Count.UNCONFIRMED if notice.unconfirmed_by else Count.OWN
            outage = self.outage_of(notice)
            if not outage and (outage := self.missed_mute(notice, disruption)):
                count = Count.MISSED_MUTE
            # An outage pages once, whichever view of a machine reports it, and a second fault is another outage.
            key = (notice.message.channel, notice.unconfirmed_by, outage or notice.key)
            yield self.repeat(notice) if key in seen else Finding(count, disruption.start, str(notice))
            seen.add(key)
            channels = [outage.expected.channel if outage and outage.expected else "monitoring"]
            # A node that was cut off before a handover pages by the last schedule that it knows.
            if outage and outage.start >= disruption.start and disruption.has_cut_off(notice):
                channels.append(outage.previous_channel)
            # A team is notified of the failures of its own receiver, and the person on call of their own phone.
            channels += re.findall(r"channel=(?:user:)?([\w-]+)[/ ]", notice.labels)
            if notice.message.channel not in channels:
                yield finding(Count.MISROUTED, notice)
        deadline = self.deadline(disruption.end, timeout=RECOVERY_TIMEOUT)
        # The next fault can keep the same alert firing.
        later = [one.fault for one in self.disruptions if disruption.start < one.start < deadline]
        continued = {alert for fault in later for alert in (fault.alert, *fault.optional) if alert}
        for notice in self.firing(deadline) if now > deadline else []:
            if notice in self.by_cause[disruption] and (notice.own_alert not in continued or notice in self.firing()):
                yield finding(Count.NOT_RESOLVED, notice)

    def repeat(self, notice: Notice) -> Finding:
        """A fault can lose the outcome of an attempt. The next attempt must then say that it may be a repeat."""
        kinds = {one.fault.kind for one in self.disruptions if one.start < notice.message.at < self.deadline(one.end)}
        is_excused = kinds & {Kind.LINK, Kind.REGION, Kind.QUORUM, Kind.RECEIVER}
        return finding(
            Count.MARKED if is_excused and "may be a repeat" in notice.message.text else Count.REPEATED, notice
        )


def finding(count: Count, notice: Notice) -> Finding:
    return Finding(count, notice.message.at, str(notice))


def without_recoveries(listed: list[Notice]) -> Iterator[Notice]:
    """Keeps a resolved notice that no firing one precedes, as after the receiver was unreachable."""
    firing: dict[str, bool] = {}
    for notice in listed:
        if notice.is_firing or not firing.get(notice.key):
            yield notice
        firing[notice.key] = notice.is_firing
