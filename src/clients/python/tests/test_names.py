"""Host names while DNS is slow or down, an address that hangs, and a dropped connection."""

import socket
import threading
from unittest import mock

from fake_node import FakeNode, NodeTest, refusal, wait_for

import holdfast


def shard_map(own, *shards, attached=True):
    listed = [{"name": each, "cluster_id": each} for each in shards]
    return {"shards": listed, "attached": attached} | ({"cluster_id": own} if own else {})


class NameTest(NodeTest):
    def setUp(self):
        super().setUp()
        self.answer_map(shard_map("ours"))
        self.addresses, self.lookups = [self.node.server_address], []
        self.dns_is_up = threading.Event()
        self.dns_is_up.set()
        self.addCleanup(self.dns_is_up.set)
        self.enterContext(mock.patch("socket.getaddrinfo", self.look_up))
        self.named = self.enterContext(holdfast.Client("http://locks.test:1", timeout=600))

    def look_up(self, host, port, *_):
        self.lookups.append(host)
        self.dns_is_up.wait()
        if not self.addresses:
            raise socket.gaierror(socket.EAI_AGAIN, "scripted")
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", each) for each in self.addresses]

    def get_anew(self):
        self.named._core.transport.connections.drop_idle()
        return self.named.get("a")

    def answer_map(self, answer):
        self.node.scripts["/v1/shards"] = lambda: answer


class Names(NameTest):
    def test_the_last_good_answer_stands_in_for_a_lookup_that_fails_or_hangs(self):
        self.get_anew()
        self.addresses = []
        self.get_anew()
        self.dns_is_up.clear()
        self.lookups.clear()
        self.get_anew()
        self.get_anew()
        wait_for(lambda: self.lookups)
        self.assertEqual(self.lookups, ["locks.test"], "the second attempt joins the lookup")

    def test_a_changed_record_is_followed(self):
        self.get_anew()
        other = self.enterContext(FakeNode())
        self.addCleanup(other.shutdown)
        other.scripts = self.node.scripts
        self.addresses = [other.server_address]
        with mock.patch("holdfast._names.LOOKUP_SLOW_S", 120):
            self.get_anew()
        self.assertEqual(len(other.saw("/v1/locks/a")), 1)

    def test_a_lookup_that_hangs_ends_no_later_than_the_call_and_is_named(self):
        self.dns_is_up.clear()
        with holdfast.Client("http://locks.test:1", timeout=1) as client:
            self.assertRaisesRegex(holdfast.Unavailable, "DNS does not answer", client.get, "a")

    def test_an_address_that_hangs_hides_no_other(self):
        hung = [self.enterContext(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
        self.addresses[:0] = [each.getsockname() for each in hung]
        with mock.patch("holdfast._transport.ATTEMPT_S", 0.1):
            self.get_anew()
        self.assertTrue(self.node.saw("/v1/locks/a"))

    def test_a_call_leaves_all_connections_that_a_nat_has_dropped(self):
        self.named.get("a")
        known, dropped = set(self.node.peers), threading.Event()
        self.addCleanup(dropped.set)

        def drop_known():
            if self.node.peers == known:
                dropped.wait()

        self.node.scripts["/v1/"] = drop_known
        with mock.patch("holdfast._transport.ATTEMPT_S", 0.1):
            self.named.get("a")
        self.assertGreater(self.node.peers, known)


class KeptAddresses(NameTest):
    """The name has gone from DNS, and its last address may be another cluster's by now."""

    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch("holdfast._names.LATE_ANSWER_S", 0))
        self.spare = self.enterContext(FakeNode())
        self.addCleanup(self.spare.shutdown)

    def look_up(self, host, port, *_):
        if host == "127.0.0.1":
            return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (host, port))]
        return super().look_up(host, port)

    def connect(self, answer):
        self.addresses = [self.node.server_address]
        self.answer_map(answer)
        self.spare.scripts["/v1/shards"] = lambda: answer
        endpoints = f"http://locks.test:1,{self.spare.url}"
        self.named = self.enterContext(holdfast.Client(endpoints, timeout=600))
        self.named.get("a")
        self.node.requests.clear()
        self.spare.requests.clear()

    def assert_served_by(self, node):
        self.get_anew()
        served = [each for each in (self.node, self.spare) if each.saw("/v1/locks/a")]
        self.assertEqual(served, [node])

    def test_an_address_that_is_not_shown_to_be_ours_gets_no_request(self):
        for answer in (
            shard_map("theirs"),
            shard_map(None),
            shard_map("restored copy", "ours", "restored copy", attached=False),
            refusal("FORBIDDEN"),
            refusal("UNAUTHENTICATED"),
            {"page": "of another program"},
        ):
            with self.subTest(answer):
                self.connect(shard_map("ours"))
                self.addresses = []
                self.answer_map(answer)
                self.assert_served_by(self.spare)

    def test_an_address_that_dns_confirms_is_checked_too(self):
        self.enterContext(mock.patch("holdfast._names.LOOKUP_SLOW_S", 120))
        for own, node in (("theirs", self.spare), (None, self.spare), ("ours", self.node)):
            with self.subTest(own):
                self.connect(shard_map("ours"))
                self.answer_map(shard_map(own))
                self.assert_served_by(node)

    def test_a_refused_check_at_such_an_address_is_the_error_of_the_call(self):
        self.enterContext(mock.patch("holdfast._names.LOOKUP_SLOW_S", 120))
        self.connect(shard_map("ours"))
        self.answer_map(refusal("FORBIDDEN"))
        self.assertRaises(holdfast.Forbidden, self.get_anew)

    def test_a_lookup_that_hangs_confirms_nothing(self):
        self.connect(shard_map("ours"))
        self.dns_is_up.clear()
        self.answer_map(shard_map("theirs"))
        self.assert_served_by(self.spare)

    def test_any_shard_of_the_deployment_is_accepted(self):
        self.connect(shard_map("ours"))
        self.addresses = []
        self.answer_map(shard_map("added", "ours", "added"))
        self.assert_served_by(self.node)

    def test_the_check_holds_only_for_its_own_connection(self):
        self.connect(shard_map("ours"))
        self.addresses = []
        self.node.closes_connections = True
        with mock.patch("http.client.HTTPConnection.connect") as reconnect:
            self.assert_served_by(self.spare)
        reconnect.assert_not_called()

    def test_without_a_cluster_id_no_old_answer_is_used(self):
        self.connect(shard_map(None))
        self.addresses = []
        self.assert_served_by(self.spare)
        self.assertEqual(self.node.requests, [])

    def test_without_a_cluster_id_an_answer_that_came_late_is_used_for_a_while(self):
        self.connect(shard_map(None))
        self.dns_is_up.clear()
        name = self.named._core.transport.names.of(self.named._core.config.endpoints[0])
        self.assertRaises(holdfast.Unavailable, name.addresses, self.named._core.scope, 0, False)
        self.enterContext(mock.patch("holdfast._names.LATE_ANSWER_S", 600))
        self.skipped += 5
        self.dns_is_up.set()
        wait_for(lambda: name._lookup.is_done)
        self.addresses = []
        self.assert_served_by(self.node)
        self.skipped += 600
        self.node.requests.clear()
        self.assert_served_by(self.spare)
