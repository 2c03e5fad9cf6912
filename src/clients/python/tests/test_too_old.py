"""Nodes of 0.4.0 or earlier, and proxies that make a current node look like one."""

from fake_node import FakeNode, NodeTest, refusal

import holdfast

TOO_OLD = {"ready": True, "node": 1, "leader_id": 1}


def drop():
    raise ConnectionError


class TooOld(NodeTest):
    def start(self, readyz):
        """Start a node whose answers lack the header Holdfast-Term."""
        node = self.enterContext(FakeNode())
        self.addCleanup(node.shutdown)
        node.scripts["/readyz"] = readyz
        node.scripts["/v1/shards"] = lambda: {"shards": [], "cluster_id": "ours"}
        return node

    def start_current(self):
        node = self.start(dict)
        node.identity = {"Node": 2, "Leader": 2, "Term": 1}.copy
        return node

    def connect(self, *nodes):
        return self.enterContext(holdfast.Client([each.url for each in nodes], timeout=3600))

    def test_such_nodes_are_refused_at_once(self):
        one, two = self.start(TOO_OLD.copy), self.start(TOO_OLD.copy)
        two.scripts["/v1/shards"] = lambda: refusal("NOT_FOUND")  # Version 0.1.0 has no shards.
        with self.assertRaises(holdfast.HoldfastError) as caught:
            self.connect(one, two).acquire("a", wait=None)
        self.assertEqual(caught.exception.code, "UNSUPPORTED_VERSION")
        advice = f"{two.server_port}: it runs Holdfast 0.4.0 or earlier; upgrade"
        self.assertIn(advice, str(caught.exception))

    def test_such_a_node_is_passed_over(self):
        old = self.start(TOO_OLD.copy)
        self.connect(old, self.start_current()).acquire("a")
        self.assertEqual(old.saw("/v1/sessions"), [])

    def test_such_a_node_ends_no_outage_of_another(self):
        old, current = self.start(TOO_OLD.copy), self.start_current()
        usual = current.scripts["/v1/shards"]
        current.scripts["/v1/shards"] = lambda: usual() if len(current.requests) > 3 else drop()
        self.connect(old, current).acquire("a")
        self.assertEqual(old.saw("/v1/sessions"), [])

    def test_only_a_nodes_own_answer_shows_its_version_and_it_is_asked_once(self):
        starting = {"ready": False, "leader_id": 0}
        answers = TOO_OLD | {"term": 0}, starting, {"ready": True}, refusal("FORBIDDEN")
        for readyz in (*(each.copy for each in answers), drop):
            with self.subTest(readyz):
                client = self.connect(node := self.start(readyz))
                client.acquire("a")
                client._core.transport.connections.drop_idle()
                client.acquire("b")
                self.assertEqual(len(node.saw("/readyz")), 1)

    def test_a_node_with_the_header_is_not_asked(self):
        self.connect(node := self.start_current()).acquire("a")
        self.assertEqual(node.saw("/readyz"), [])
