"""The count of checks must fail when the monitor is wrong."""

import unittest

from .load import count_slots


class Verdicts(unittest.TestCase):
    def test_late_and_repeated_requests_count_once(self) -> None:
        self.assertEqual(count_slots([3.01, 13, 23.02, 27, 39.5, 43, 53], end=55), (6, 6))

    def test_gaps_count_also_at_the_end(self) -> None:
        self.assertEqual(count_slots([3, 13, 33, 43], end=65), (7, 4))
