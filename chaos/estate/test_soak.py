"""The soak's usage check tells growth from load that moves between nodes."""

import contextlib
import io
import unittest

from .soak import ALLOWANCES, report_usage


def is_flat(**open_files: list[int]) -> bool:
    idle = dict.fromkeys(ALLOWANCES, 0.0)
    samples = [{node: {**idle, "open files": counts[n]} for node, counts in open_files.items()} for n in range(4)]
    with contextlib.redirect_stdout(io.StringIO()):
        return report_usage(samples)


class UsageTest(unittest.TestCase):
    def test_load_that_moves_is_flat(self) -> None:
        self.assertTrue(is_flat(n1=[40, 40, 40, 80], n2=[80, 80, 80, 40], n3=[60] * 4))

    def test_growth_on_the_node_that_never_restarts_fails(self) -> None:
        self.assertFalse(is_flat(n1=[60] * 4, n2=[60] * 4, n3=[60, 60, 60, 90]))

    def test_growth_on_the_other_nodes_fails(self) -> None:
        self.assertFalse(is_flat(n1=[60, 60, 60, 100], n2=[60, 60, 60, 100], n3=[60] * 4))
