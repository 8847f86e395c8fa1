"""The verdict on the Pulsar topic must fail for each kind of loss."""

import unittest

from .system import EstateError
from .topic import Event, compare


def events(*offsets: int) -> list[Event]:
    return [Event("1/0", offset, f"event-{offset}") for offset in offsets]


class TopicTest(unittest.TestCase):
    def test_a_repeated_event_is_counted(self) -> None:
        self.assertRegex(compare(set(events(1, 2, 3)), events(1, 2, 1, 2, 3)), "3 events.* 2 repeated")

    def test_a_loss_a_gap_or_a_reordering_fails(self) -> None:
        for offsets in [(2, 3), (1, 2), (1, 3, 2), (1, 2, 3, 5)]:
            with self.subTest(offsets), self.assertRaises(EstateError):
                compare(set(events(1, 2, 3)), events(*offsets))
