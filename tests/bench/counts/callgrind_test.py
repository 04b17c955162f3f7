#!/usr/bin/env python3
"""callgrind.py on a small profile."""
import unittest

from callgrind import Cost, charge, parse

PROFILE = """events: Ir Dr Dw I1mr D1mr D1mw ILmr DLmr DLmw
ob=program
fn=Step
0x10 100 0 0 0 0 0 1 2 3
cfn=Grow
calls=3 0x50
0x14 90
fn=OnTick
0x20 50
cfn=Grow
calls=1 0x50
0x24 30

fn=Grow
0x50 80 0 0 0 0 0 0 4
cfn=operator new(unsigned long)
calls=4 0x70
0x54 40
ob=allocator
fn=operator new(unsigned long)
0x70 24
cfn=malloc
calls=4 0x90
0x74 16
fn=malloc
0x90 16
"""


class ChargeTest(unittest.TestCase):
    def test_libraries_are_charged_to_their_callers(self):
        self.assertEqual(charge(parse(PROFILE.splitlines()), {"Step": "common/raft", "OnTick": "store/peer"}), {
            ("common/raft", "Step"): Cost(instructions=190, misses=9, allocations=3),
            ("store/peer", "OnTick"): Cost(instructions=80, misses=1, allocations=1)})


if __name__ == "__main__":
    unittest.main()
