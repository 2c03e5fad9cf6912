"""The rule for retries, in the cases that the Go client has too."""

import json
import unittest
from pathlib import Path

from holdfast._retry import Outlook, Retry

CASES = Path(__file__).parents[2] / "go/testdata/retry-cases.json"


def decide(retry, case, failure):
    move = retry.move(failure["kind"], failure.get("ready_failed", False))
    outlook = Outlook(
        now=failure.get("at_ms", 0) / 1000,
        endpoints=case["endpoints"],
        has_untried=failure.get("untried", False),
        are_too_old=failure.get("too_old", False),
        credentials=failure.get("credentials", "not refused"),
        grace=case.get("grace_ms", 0) / 1000,
    )
    step = retry.step(outlook)
    patience_ms = retry.patience * 1000
    return {"move": move, "step": step, "rounds": retry.rounds, "patience_ms": patience_ms}


class Rule(unittest.TestCase):
    def test_each_failure_has_its_move_and_step(self):
        cases = json.loads(CASES.read_text())["cases"]
        self.assertTrue(cases)
        for case in cases:
            retry = Retry(9, 2, 10, case.get("once", False))
            for at, failure in enumerate(case["failures"]):
                with self.subTest(case["name"], failure=at):
                    decided = decide(retry, case, failure)
                    self.assertEqual(decided | failure, failure | decided)
