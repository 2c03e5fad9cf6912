"""The verdicts of a probe of node 1, which has led in term 5. The probe begins at 1 s."""

import unittest

from holdfast._peers import NO_NODE, Node, Peer, Target
from holdfast._probe import Probe, Status


def says(asked_at, node, term, age=0, is_ready=True, shard="main"):
    return Status(asked_at, Node(shard, node), term, is_ready and term > 0, False, age)


IN_TOUCH = [says(1.1, 2, 5), says(1.41, 2, 5), says(1.62, 2, 5)]
CUT_OFF = says(1, 1, 5, is_ready=False)


class Verdicts(unittest.TestCase):
    def setUp(self):
        self.peer = Peer(Target("own", None), Node("main", 1), term=5, leads=True)

    def check(self, wanted, *answers):
        probe, own, verdicts = Probe(self.peer, 1, 1), self.peer.target, []
        for each in answers:
            source = own if each.node.number == 1 or own.is_balanced else Target("other", None)
            verdicts.append(probe.judge(source, each, each.asked_at))
        self.assertEqual(verdicts, ["undecided"] * (len(answers) - 1) + [wanted])

    def test_a_higher_term_counts_only_with_a_leader_and_in_the_same_shard(self):
        self.check("leave", says(1.1, 2, 6))
        self.check("undecided", says(1.1, 2, 6, is_ready=False), says(1.2, 2, 9, shard="eu"))

    def test_a_lost_route_is_left_after_a_last_chance(self):
        self.check("leave", *IN_TOUCH)
        self.check("stay", *IN_TOUCH[:2], says(1, 1, 5))

    def test_a_stalled_leader_a_pause_and_a_slow_link_raise_no_alarm(self):
        self.check("undecided", says(1.5, 2, 5, age=0.9), says(1.9, 2, 5, age=1.3))
        self.check("undecided", says(60, 2, 5))
        self.peer.round_trip = 0.07
        self.check("undecided", *IN_TOUCH)

    def test_answers_without_a_term_leave_it_to_the_timeouts(self):
        self.check("stay", says(1.5, 2, 0), says(9, 2, 0), says(9, 1, 0))

    def test_a_node_that_is_cut_off_is_left_but_not_one_that_hears_of_an_election_last(self):
        self.check("leave", CUT_OFF, says(1.01, 2, 5), says(1.22, 2, 5))
        self.check("stay", CUT_OFF, says(1.01, 2, 6), says(1.06, 1, 6))

    def test_a_request_that_was_not_sent_goes_to_the_first_node_in_touch(self):
        self.peer.node = NO_NODE
        self.check("leave", IN_TOUCH[0])

    def test_behind_a_load_balancer_it_takes_an_election_or_a_ping_that_hangs(self):
        self.peer.target.is_balanced = True
        self.check("stay", IN_TOUCH[0])
        self.check("leave", says(1, 2, 6))
        self.peer.target.pings = 1
        self.check("leave", *IN_TOUCH)
