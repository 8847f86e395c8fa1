"""The drill must fail when the monitor is wrong, and its rounds must be repeatable."""

import itertools
import math
import unittest
from argparse import ArgumentTypeError
from collections import Counter
from dataclasses import replace

from ..chat import Message
from ..company import Page
from ..parts import office
from ..parts.monitor import FAULTS, Kind
from . import rounds
from .report import Report, Result
from .runner import HOLD_SECONDS
from .verdict import Count, Disruption, Outage, Verdict

DOWN = "shop is CRITICAL: returned 503"
UNCONFIRMED = "[unconfirmed, seen by n2 without a quorum] "


def firing(at: float, *alerts: str, channel: str = "shop") -> Message:
    return Message(at, channel, "", "Firing:\n" + "".join(f"- {alert}\n" for alert in alerts))


def resolved(at: float, alert: str, channel: str = "shop") -> Message:
    return Message(at, channel, "", f"Resolved:\n- {alert}\n")


def own(name: str, start: float = 70, channel: str = "monitoring") -> list[Message]:
    alert = f"a problem\n  Labels: alertname=Bellwether{name}"
    return [firing(start, alert, channel=channel), resolved(start + 50, alert, channel)]


PAGE = firing(20, DOWN)
RECOVERY = resolved(310, "shop is back up")


def judge(*messages: Message, fault: str = "", seconds: float = 100, now: float = math.inf) -> dict[Count, int]:
    outage = Outage("site", Page("shop", "shop is", "503"), start=5, repaired=300)
    disruptions = [Disruption(FAULTS[fault], "n2", seconds >= rounds.LONG_SECONDS, 0, seconds)] if fault else []
    verdict = Verdict(sorted(messages, key=lambda message: message.at), [outage], disruptions)
    return Counter(finding.count for finding in verdict.findings(now))


class Pages(unittest.TestCase):
    def test_one_page_and_one_recovery_pass(self) -> None:
        self.assertEqual(judge(PAGE, RECOVERY), {})

    def test_each_deviation_is_counted(self) -> None:
        for count, messages in [
            (Count.MISSED, []),
            (Count.MISSED, [firing(200, DOWN), RECOVERY]),
            (Count.REPEATED, [PAGE, PAGE, RECOVERY]),
            (Count.REPEATED, [PAGE, RECOVERY, RECOVERY]),
            (Count.NOT_RESOLVED, [PAGE]),
            (Count.MISROUTED, [replace(PAGE, channel="data"), RECOVERY]),
            (Count.NO_CAUSE, [firing(20, "shop is UNKNOWN"), RECOVERY]),
            (Count.FALSE, [PAGE, replace(RECOVERY, at=30)]),
            (Count.FALSE, [firing(1, DOWN), replace(RECOVERY, at=2), PAGE, RECOVERY]),
            (Count.FALSE, [firing(20, DOWN, "pay is CRITICAL: shop is down"), RECOVERY]),
            (Count.FALSE, [PAGE, RECOVERY, firing(9000, DOWN)]),
            (Count.FALSE, [PAGE, RECOVERY, Message(30, "shop", "another format")]),
        ]:
            self.assertEqual(judge(*messages), {count: 1}, messages)

    def test_a_page_is_not_missed_before_its_deadline(self) -> None:
        self.assertEqual(judge(now=100), {})

    def test_only_a_fault_that_blocks_paging_extends_the_deadline(self) -> None:
        self.assertEqual(judge(firing(200, DOWN), RECOVERY, fault="all-routes"), {})
        self.assertEqual(judge(firing(200, DOWN), RECOVERY, fault="two-routes"), {Count.MISSED: 1})

    def test_a_repeat_is_excused_only_if_it_is_marked_and_its_outcome_could_be_lost(self) -> None:
        marked = replace(PAGE, text=f"This may be a repeat.\n{PAGE.text}")
        self.assertEqual(judge(PAGE, marked, RECOVERY, fault="route"), {Count.MARKED: 1})
        self.assertEqual(judge(PAGE, PAGE, RECOVERY, fault="route"), {Count.REPEATED: 1})
        self.assertEqual(judge(PAGE, marked, RECOVERY, fault="restart"), {Count.REPEATED: 1})

    def test_a_marked_message_whose_first_attempt_was_lost_is_no_repeat(self) -> None:
        marked = Message(310, "shop", "[RESOLVED] shop is back up", "This may be a repeat.\n  Labels: team=shop")
        self.assertEqual(judge(PAGE, marked), {})
        self.assertEqual(judge(PAGE, RECOVERY, replace(marked, at=320)), {Count.REPEATED: 1})

    def test_an_owner_may_get_one_copy_after_its_agent_has_been_cut_off_for_three_minutes(self) -> None:
        outage = Outage("branch", Page("network", "agent:branch", "silent"), start=5, repaired=300)
        pages = [firing(20, "agent:branch is CRITICAL: silent", channel="network")]
        recoveries = [resolved(310, "agent:branch is back up", "network")]
        labels = "\n  Labels: copy_for=owner team=shop"
        copy = firing(200, f"till is UNKNOWN: cannot be checked: agent branch is not connected{labels}")
        end = resolved(310, f"till is checked again{labels}")
        for messages, counts in [
            ([], []),
            ([copy, end], []),
            ([copy], [Count.NOT_RESOLVED]),
            ([copy, copy, end], [Count.REPEATED]),
            ([replace(copy, at=100), end], [Count.FALSE]),
            ([replace(copy, channel="data")], [Count.FALSE]),
            ([firing(200, "till is CRITICAL: agent branch is not connected")], [Count.FALSE]),
        ]:
            findings = Verdict(pages + messages + recoveries, [outage], []).findings(math.inf)
            self.assertEqual([finding.count for finding in findings], counts, messages)

    def test_a_long_fault_raises_its_own_alert_once(self) -> None:
        for messages, counts in [
            (own("LinkDown"), [Count.OWN]),
            (own("NodeDown"), [Count.MISSED, Count.FALSE]),
            (own("LinkDown")[:1], [Count.OWN, Count.NOT_RESOLVED]),
            (own("LinkDown") + own("LinkDown", 150), [Count.OWN, Count.REPEATED]),
            (own("LinkDown", channel="shop"), [Count.OWN, Count.MISROUTED]),
        ]:
            self.assertEqual(judge(PAGE, RECOVERY, *messages, fault="link"), Counter(counts), messages)
        self.assertEqual(judge(PAGE, RECOVERY, *own("LinkDown"), fault="link", seconds=10), {Count.FALSE: 1})

    def test_unconfirmed_pages_are_due_without_a_quorum_and_replace_no_page(self) -> None:
        unconfirmed = [firing(90, UNCONFIRMED + DOWN), resolved(115, f"{UNCONFIRMED}the alert for shop is withdrawn")]
        confirmed = [firing(120, DOWN), RECOVERY]
        for messages, counts in [
            (unconfirmed + confirmed, [Count.UNCONFIRMED]),
            (unconfirmed, [Count.UNCONFIRMED, Count.MISSED]),
            (confirmed, [Count.MISSED]),
            ([PAGE, RECOVERY, firing(90, f"{UNCONFIRMED}blog is CRITICAL")], [Count.FALSE]),
        ]:
            self.assertEqual(judge(*own("AlertingDown"), *messages, fault="kill-two"), Counter([Count.OWN, *counts]))
        self.assertEqual(judge(*unconfirmed, *confirmed, fault="route"), {Count.FALSE: 1})

    def test_an_unconfirmed_page_is_false_in_the_first_20_seconds(self) -> None:
        withdrawal = resolved(60, f"{UNCONFIRMED}the alert for shop is withdrawn")
        for at, count in [(19, Count.FALSE), (21, Count.UNCONFIRMED)]:
            messages = [firing(at, UNCONFIRMED + DOWN), withdrawal, firing(55, DOWN), RECOVERY]
            self.assertEqual(judge(*messages, fault="kill-two", seconds=50), {count: 1})

    def test_only_a_chat_that_no_node_reaches_explains_undelivered_alerts(self) -> None:
        messages = [PAGE, RECOVERY, *own("AlertsUndelivered")]
        self.assertEqual(judge(*messages, fault="all-routes"), {Count.OWN: 1})
        self.assertEqual(judge(*messages, fault="two-routes"), {Count.FALSE: 1})


def judge_planned(*messages: Message, muted_at: float = 12, node: str = "n2", fault: str = "two-links") -> list[Count]:
    """The node is cut off from 10 s to 70 s."""
    planned = Outage("deploy", None, muted_at, repaired=300, muted=Page("shop", "shop is", "503"))
    verdict = Verdict(list(messages), [planned], [Disruption(FAULTS[fault], node, False, 10, 70)])
    return [finding.count for finding in verdict.findings(math.inf)]


class PlannedWork(unittest.TestCase):
    page = firing(69, UNCONFIRMED + DOWN)
    withdrawal = resolved(80, f"{UNCONFIRMED}the alert for shop is withdrawn")

    def test_a_node_that_is_cut_off_may_miss_a_newer_mute(self) -> None:
        self.assertEqual(judge_planned(self.page, self.withdrawal), [Count.MISSED_MUTE])
        self.assertFalse(Count.MISSED_MUTE.is_failure)

    def test_the_page_is_false_after_the_node_has_reconnected(self) -> None:
        self.assertEqual(judge_planned(replace(self.page, at=71), self.withdrawal), [Count.FALSE])

    def test_the_page_is_false_if_its_sender_could_know_the_mute(self) -> None:
        self.assertEqual(judge_planned(self.page, self.withdrawal, muted_at=9), [Count.FALSE])
        self.assertEqual(judge_planned(self.page, self.withdrawal, node="n1"), [Count.FALSE])
        self.assertEqual(judge_planned(self.page, self.withdrawal, fault="link"), [Count.FALSE])
        self.assertEqual(judge_planned(firing(69, DOWN)), [Count.FALSE])

    def test_a_page_for_something_else_is_false(self) -> None:
        self.assertEqual(judge_planned(firing(69, f"{UNCONFIRMED}blog is CRITICAL")), [Count.FALSE])

    def test_the_page_must_reach_its_team_and_be_withdrawn(self) -> None:
        self.assertEqual(judge_planned(self.page), [Count.MISSED_MUTE, Count.NOT_RESOLVED])
        misrouted = [replace(message, channel="data") for message in (self.page, self.withdrawal)]
        self.assertEqual(judge_planned(*misrouted), [Count.MISSED_MUTE, Count.MISROUTED])


def counts(messages: list[Message], outages: list[Outage], *disruptions: Disruption) -> list[Count]:
    verdict = Verdict(sorted(messages, key=lambda message: message.at), outages, list(disruptions))
    return [finding.count for finding in verdict.findings(math.inf)]


class Machines(unittest.TestCase):
    outage = Outage("machine", office.MAIL_PAGE, start=5, repaired=300)
    ping = "mail-ping is CRITICAL: the machine does not respond"
    agent = "agent:mail is CRITICAL: the machine does not respond"
    page = firing(20, ping, channel="platform")
    recovery = resolved(310, "mail-ping is back up", "platform")

    def test_one_page_from_any_view_passes(self) -> None:
        for summary in [self.ping, self.agent]:
            self.assertEqual(counts([firing(20, summary, channel="platform"), self.recovery], [self.outage]), [])

    def test_a_page_lacks_the_diagnosis_only_if_the_quorum_was_lost_before_it(self) -> None:
        messages = [firing(80, "mail-ping is CRITICAL: no reply to 3 echo requests", channel="platform"), self.recovery]
        for fault, expected in [("kill-two", []), ("kill", [Count.NO_CAUSE])]:
            disruption = Disruption(FAULTS[fault], "n1", False, 10, 70)
            self.assertEqual(counts(messages, [self.outage], disruption), expected)

    def test_a_page_or_recovery_from_a_second_view_is_a_repeat(self) -> None:
        for second in [
            firing(60, self.agent, channel="platform"),
            resolved(320, "agent:mail is back up", "platform"),
        ]:
            self.assertEqual(counts([self.page, second, self.recovery], [self.outage]), [Count.REPEATED])

    def test_an_unconfirmed_page_from_a_second_view_is_a_repeat(self) -> None:
        messages = [replace(self.page, at=80), self.recovery]
        for summary in [self.ping, self.agent]:
            messages.append(firing(40, UNCONFIRMED + summary, channel="platform"))
            messages.append(resolved(75, UNCONFIRMED + summary, "platform"))
        no_quorum = Disruption(FAULTS["kill-two"], "n1", False, 0, 70)
        self.assertEqual(counts(messages, [self.outage], no_quorum), [Count.UNCONFIRMED, Count.REPEATED])


class OnCall(unittest.TestCase):
    outage = Outage("handover", Page("bob", "shop is", "503"), start=12, repaired=300, previous_channel="ann")

    def to(self, person: str) -> list[Message]:
        return [replace(message, channel=person) for message in (PAGE, RECOVERY)]

    def test_only_the_person_on_call_may_be_paged(self) -> None:
        self.assertEqual(counts(self.to("bob"), [self.outage]), [])
        self.assertEqual(counts(self.to("ann"), [self.outage]), [Count.MISROUTED] * 2)
        self.assertIn(Count.MISROUTED, counts(self.to("bob") + self.to("ann"), [self.outage]))

    def test_only_a_node_that_was_cut_off_before_the_handover_may_page_the_previous_person(self) -> None:
        for person, node, cut_at, misrouted in [
            ("ann", "n2", 10, []),
            ("ann", "n2", 13, [Count.MISROUTED]),
            ("ann", "n1", 10, [Count.MISROUTED]),
            ("shop", "n2", 10, [Count.MISROUTED]),
        ]:
            unconfirmed = [firing(60, UNCONFIRMED + DOWN, channel=person), resolved(80, UNCONFIRMED + DOWN, person)]
            cut = Disruption(FAULTS["two-links"], node, False, cut_at, 70)
            self.assertEqual(counts(self.to("bob") + unconfirmed, [self.outage], cut), [Count.UNCONFIRMED, *misrouted])

    def test_a_failing_phone_is_reported_only_to_its_owner(self) -> None:
        alert = "ReceiverFailing channel=user:bob (team=support)/ntfy[0] team=support"
        no_chat = Disruption(FAULTS["all-routes"], "n1", True, 0, 100)
        for person, misrouted in [("bob", []), ("ann", [Count.MISROUTED])]:
            messages = self.to("bob") + own(alert, 110, person)
            self.assertEqual(counts(messages, [self.outage], no_chat), [Count.OWN, *misrouted])


class SecondFaults(unittest.TestCase):
    first = firing(20, "orders is CRITICAL: parcels")
    second = firing(40, "orders is CRITICAL: parcels; refunds")
    recovery = resolved(310, "orders has recovered")

    def judge(self, *messages: Message) -> list[Count]:
        first = Outage("queue", Page("shop", "orders ", "parcels"), start=5, repaired=300)
        second = Outage("second-queue", Page("shop", "orders ", "refunds"), start=25, repaired=300, first=first)
        return counts(list(messages), [first, second])

    def test_a_page_for_each_fault_and_one_recovery_pass(self) -> None:
        self.assertEqual(self.judge(self.first, self.second, self.recovery), [])

    def test_each_deviation_is_counted(self) -> None:
        first_again = replace(self.first, at=50)
        for expected, messages in [
            ([Count.MISSED], [self.recovery]),
            ([Count.REPEATED, Count.MISSED], [first_again, self.recovery]),
            ([Count.REPEATED], [self.second, first_again, self.recovery]),
            ([Count.REPEATED], [self.second, self.second, self.recovery]),
            ([Count.REPEATED], [self.second, self.recovery, self.recovery]),
            ([Count.MISROUTED], [replace(self.second, channel="data"), self.recovery]),
            ([Count.NOT_RESOLVED], [self.second]),
            ([Count.NOT_RESOLVED, Count.REPEATED], [self.second, self.recovery, replace(self.second, at=320)]),
        ]:
            self.assertEqual(self.judge(self.first, *messages), expected, messages)

    def test_a_recovery_between_the_faults_is_false(self) -> None:
        early = replace(self.recovery, at=30)
        self.assertIn(Count.FALSE, self.judge(self.first, early, self.second, self.recovery))


class Reports(unittest.TestCase):
    def test_the_total_has_the_times_and_counts_of_all_rounds(self) -> None:
        results = [Result("site", "link", 0, {"site": n}, {"unconfirmed": ["a page"]}) for n in range(1, 22)]
        self.assertTrue(Report(results, []).has_passed())
        results[0].findings["failed steps"] = ["Pulsar: 1 events are missing"]
        self.assertFalse(Report(results, []).has_passed())
        total = "all | 21 | 21 | 11 | 20 | 21 | 0 | 0 | 0 | 0 | 0 | 0 | 1 | 0 | 21 | 0 | 0 |"
        self.assertIn(total, str(Report(results, [])))


def draw(seed: int) -> list[rounds.Round]:
    return list(itertools.islice(rounds.draw(seed, list(rounds.SYSTEM_OF), list(FAULTS)), len(Kind)))


class Rounds(unittest.TestCase):
    def test_a_seed_or_the_text_of_a_round_repeats_it(self) -> None:
        self.assertEqual([rounds.parse(str(plan)) for plan in draw(1)], draw(1))
        self.assertNotEqual(draw(1), draw(2))

    def test_a_short_run_has_every_kind_of_fault(self) -> None:
        self.assertEqual({FAULTS[plan.fault].kind for plan in draw(1)}, set(Kind))

    def test_no_port_fails_often_enough_to_flap(self) -> None:
        plans = itertools.islice(rounds.draw(1, list(rounds.SYSTEM_OF), list(FAULTS)), 200)
        numbers = [n for n, plan in enumerate(plans) if rounds.PORT_OUTAGES.intersection(plan.outages)]
        shortest = min(second + 1 - first for first, second in itertools.pairwise(numbers))
        self.assertGreater(shortest * HOLD_SECONDS, 600)

    def test_invalid_rounds_are_rejected(self) -> None:
        for text in ["", "sight", "site/lynx", "site/link:leader", "site/link:n9:before:1:1"]:
            self.assertRaises(ArgumentTypeError, rounds.parse, text)
