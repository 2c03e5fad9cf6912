"""Host names while DNS is slow or down, an address that hangs, and a dropped connection."""

import socket
import threading
from unittest import mock

from fake_node import FakeNode, NodeTest, wait_for

import holdfast


class Names(NodeTest):
    def setUp(self):
        super().setUp()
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
