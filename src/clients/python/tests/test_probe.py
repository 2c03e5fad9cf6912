"""The verdicts of a probe, in the cases that the Go client has too."""

import json
import unittest
from pathlib import Path

from holdfast._peers import NO_NODE, Node, Peer, Target
from holdfast._probe import Probe, Status

CASES = Path(__file__).parents[2] / "go/testdata/probe-cases.json"


def verdicts_of(case):
    own = Target("own", None, is_balanced=case.get("balanced", False), pings=case.get("pings", 0))
    node = NO_NODE if case.get("unconnected") else Node("main", 1)
    peer = Peer(own, node, term=5, leads=True, round_trip=case.get("round_trip_ms", 0) / 1000)
    probe = Probe(peer, 1, 1)
    for each in case["answers"]:
        status = Status(
            asked_at=each["at_ms"] / 1000,
            node=Node(each.get("shard", "main"), each["node"]),
            term=each["term"],
            is_ready=each["term"] > 0 and not each.get("unready"),
            age=each.get("age_ms", 0) / 1000,
            silent=tuple(each.get("silent", ())),
        )
        source = own if each["node"] == 1 or own.is_balanced else Target("other", None)
        yield probe.judge(source, status, status.asked_at)


class Verdicts(unittest.TestCase):
    def test_only_the_last_answer_decides(self):
        cases = json.loads(CASES.read_text())["cases"]
        self.assertTrue(cases)
        for case in cases:
            with self.subTest(case["name"]):
                earlier = ["undecided"] * (len(case["answers"]) - 1)
                self.assertEqual(list(verdicts_of(case)), [*earlier, case["want"]])
