"""The drill and the count of checks must fail when the monitor is wrong."""

import unittest

from .chat import Message
from .company import Page
from .drill import Outage, assign
from .load import count_slots

PAGE = Message(10, "shop", "[FIRING:1] shop is CRITICAL: returned 503")
RECOVERY = Message(70, "shop", "[RESOLVED] shop is back up")


def judge(*messages: Message) -> tuple[list[str], list[Message]]:
    outage = Outage("site", Page("shop", "shop is", "503"), start=5, repaired=60)
    unexpected = assign(list(messages), [outage])
    return outage.problems(), unexpected


class Verdicts(unittest.TestCase):
    def test_one_page_and_one_recovery_pass(self) -> None:
        self.assertEqual(judge(PAGE, RECOVERY), ([], []))

    def test_each_deviation_is_reported(self) -> None:
        for problem, messages in {
            "0 pages": [RECOVERY],
            "2 pages": [PAGE, PAGE, RECOVERY],
            "0 recoveries": [PAGE],
            "wrong channel": [Message(10, "data", PAGE.title), RECOVERY],
            "cause not named": [Message(10, "shop", "[FIRING:1] shop is UNKNOWN"), RECOVERY],
            "recovery before the repair": [PAGE, Message(30, "shop", RECOVERY.title)],
        }.items():
            self.assertEqual(judge(*messages), ([problem], []))

    def test_pages_before_the_fault_or_for_a_dependent_are_unexpected(self) -> None:
        others = [Message(1, "shop", PAGE.title), Message(11, "shop", "[FIRING:1] pay: shop is down")]
        self.assertEqual(judge(PAGE, RECOVERY, *others), ([], others))

    def test_late_and_repeated_requests_count_once(self) -> None:
        self.assertEqual(count_slots([3.01, 13, 23.02, 27, 39.5, 43, 53], end=55), (6, 6))

    def test_gaps_count_also_at_the_end(self) -> None:
        self.assertEqual(count_slots([3, 13, 33, 43], end=65), (7, 4))
