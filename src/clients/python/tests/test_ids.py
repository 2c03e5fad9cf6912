"""Copies of one snapshot may draw the same random bytes."""

import unittest
from unittest import mock

from fake_node import NodeTest

import holdfast


class Copies(NodeTest):
    def test_clients_with_the_same_random_bytes_send_different_request_ids(self):
        copy = self.enterContext(holdfast.Client(self.node.url, timeout=600))
        with mock.patch("holdfast._ids.urandom", bytes):
            leases = [each.acquire("a", shared=True) for each in (self.client, copy)]
        self.assertEqual(len({each._hold.session.id for each in leases}), 2)
        self.assertEqual(len(self.node.acquires), 2)


class Ids(unittest.TestCase):
    def test_an_id_has_32_hex_digits_whatever_the_clock_says(self):
        for now in (0, -1, 2**70):
            with mock.patch("holdfast._ids.time_ns", lambda now=now: now):
                self.assertRegex(holdfast._ids.new_id(), "^[0-9a-f]{32}$")
