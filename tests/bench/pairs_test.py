"""The verdict of pairs.py, on made-up runs."""
import itertools
import unittest

import pairs


def machine(*costs_of_after):
    """BEFORE always costs 100, and AFTER these in turn."""
    after = itertools.cycle(costs_of_after)
    return lambda: (pairs.Run(1, 100), pairs.Run(1, next(after)))


class PairsTest(unittest.TestCase):
    def test_a_small_loss_needs_no_further_pairs(self):
        taken = pairs.take_pairs(machine(104), 3, max_loss=5)
        self.assertEqual(len(taken), 3)
        self.assertAlmostEqual(pairs.cpu_loss(taken), 4)

    def test_a_lasting_loss_is_confirmed(self):
        taken = pairs.take_pairs(machine(106, 107, 90), 3, max_loss=5)
        self.assertEqual(len(taken), 9)
        self.assertAlmostEqual(pairs.cpu_loss(taken), 6)

    def test_a_loss_by_chance_is_outweighed(self):
        taken = pairs.take_pairs(machine(120, 120, *[100] * 10), 3, max_loss=5)
        self.assertEqual(pairs.cpu_loss(taken), 0)


if __name__ == "__main__":
    unittest.main()
