"""Nodes that fall silent. All timeouts are out of reach, so only the monitor can end a wait."""

import asyncio
import itertools
import socket
import ssl
import threading
from functools import partial
from unittest import mock

from fake_node import FakeNode, NodeTest, wait_for

import holdfast
import holdfast.aio

HOUR_S = 3600


class SilentNodes(NodeTest):
    """The leader's number is also the term."""

    def setUp(self):
        super().setUp()
        for limit in ("transport.ATTEMPT_S", "watch.SILENCE_S", "monitor.QUIET_S"):
            self.set_limit(limit, HOUR_S)
        self.leader, self.silent, self.cut_off = 1, set(), set()
        self.over = threading.Event()
        self.addCleanup(self.over.set)
        self.nodes = [self.enterContext(FakeNode()) for _ in range(3)]
        for number, node in enumerate(self.nodes, 1):
            self.addCleanup(node.shutdown)
            node.identity = partial(self.identity, number)
            node.scripts["/readyz"] = partial(self.readiness, number)
            node.scripts["/v1/shards"] = lambda: {"shards": [], "cluster_id": "ours"}
        self.urls = [each.url for each in self.nodes]

    def identity(self, number):
        if number in self.silent:
            self.over.wait()
        return {"Node": number, "Leader": self.leader, "Term": self.leader}

    def readiness(self, number):
        election = {"leader_id": self.leader, "term": self.leader, "shard_number": 0}
        election["silent_followers"] = sorted(self.silent - {self.leader})
        return {"ready": number not in self.cut_off, "node": number, "age_ms": 0} | election

    def set_limit(self, name, seconds):
        self.enterContext(mock.patch(f"holdfast._{name}", seconds))

    def hasten(self):
        self.set_limit("monitor.LATE_S", 0.05)
        self.set_limit("monitor.QUIET_S", 0.05)
        self.client._core.transport.peers.on_wait_for_silent()

    def connect(self, urls):
        self.client = self.enterContext(holdfast.Client(urls, timeout=HOUR_S))
        self.client.acquire("first")

    def test_a_call_follows_an_election_past_two_silent_nodes_under_its_id(self):
        self.connect(self.urls)
        self.silent, self.leader = {1, 2}, 3
        self.nodes[0].scripts["/late/"] = self.hasten
        self.client.acquire("late")
        first, second, third = (list(each.acquires)[-1:] for each in self.nodes)
        self.assertEqual((second, third), ([], first))

    def test_calls_find_the_leader_behind_a_proxy_that_removes_the_term(self):
        self.leader = 3
        for number, node in enumerate(self.nodes, 1):
            node.identity = {"Node": number, "Leader": self.leader}.copy
        self.connect(self.urls)
        names = (f"next{each}" for each in itertools.count())
        wait_for(lambda: self.client.acquire(next(names)) and self.nodes[2].saw("/next"))

    def test_a_task_passes_over_silent_nodes_at_the_start(self):
        self.silent, self.leader = {1, 2}, 3
        self.hasten()
        self.set_limit("cluster.PROBE_S", 0.01)

        async def work():
            async with holdfast.aio.Client(self.urls, timeout=HOUR_S) as client:
                await client.acquire("a")

        asyncio.run(work())

    def test_an_endpoint_that_was_passed_over_is_still_asked_for_its_cluster(self):
        def answer_last():
            wait_for(lambda: self.nodes[1].saw("/v1/shards"))
            return {"shards": [], "cluster_id": "theirs"}

        self.nodes[0].scripts = {"/": answer_last}
        self.hasten()
        with self.assertRaisesRegex(holdfast.BadRequest, "two clusters"):
            self.connect(self.urls[:2])

    def test_a_handshake_that_hangs_is_cut_short(self):
        self.set_limit("cluster.PROBE_S", 0.01)
        frozen = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.hasten()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        with mock.patch("ssl.create_default_context", lambda *_, **__: context):
            self.connect([f"https://127.0.0.1:{frozen.getsockname()[1]}", self.urls[0]])

    def test_a_lost_route_is_left_and_used_again_when_it_is_back(self):
        self.connect(self.urls)
        self.silent = {1}
        self.hasten()
        self.client.acquire("late")
        self.over.set()
        names = (f"back{each}" for each in itertools.count())
        wait_for(lambda: self.client.acquire(next(names)) and self.nodes[0].saw("/back"))

    def test_an_idle_watch_leaves_a_node_that_is_cut_off(self):
        self.connect(self.urls)
        watch = self.enterContext(self.client.watch("a"))
        threading.Thread(target=list, args=(watch,), daemon=True).start()
        self.cut_off = {1}
        self.hasten()
        wait_for(lambda: any(each.saw("watch?revision=1") for each in self.nodes[1:]))

    def test_a_name_moves_to_its_address_that_answers(self):
        found = [(socket.AF_INET, 0, 0, "", each.server_address) for each in self.nodes]
        self.enterContext(mock.patch("socket.getaddrinfo", lambda *_: found))
        self.connect("http://locks.test:1")
        self.silent, self.leader = {1, 2}, 3
        self.hasten()
        self.client.acquire("late")
        self.assertFalse(self.nodes[1].saw("/v1/"))

    def test_behind_a_load_balancer_a_call_takes_the_connection_that_has_answered(self):
        balancer = self.node
        backends = itertools.chain(self.nodes[:2], itertools.repeat(self.nodes[0]))
        balancer.finish_request = lambda *given: next(backends).finish_request(*given)
        self.connect(balancer.url)
        self.silent, self.leader = {1}, 2
        self.nodes[0].scripts["/late/"] = self.hasten
        self.client.acquire("late")
        self.assertTrue(self.nodes[1].saw("/v1/shards"), "the connection was not checked")
        self.over.set()

    def test_a_call_and_a_watch_leave_a_follower_that_a_balancer_no_longer_chooses(self):
        balancer, turns = self.nodes[0], itertools.cycle((1, 2))

        def identity():
            is_stray = len(balancer.saw("watch")) == 1 and not self.silent
            return self.identity(3 if is_stray else next(turns))

        balancer.identity = identity
        balancer.scripts["/readyz"] = lambda: self.readiness(next(turns))
        self.connect(balancer.url)
        watch = self.enterContext(self.client.watch("a"))
        self.silent = {3}
        threading.Thread(target=list, args=(watch,), daemon=True).start()
        self.hasten()
        wait_for(lambda: len(balancer.saw("watch")) > 1)
        balancer.scripts["/late/"] = lambda: wait_for(lambda: len(balancer.saw("/late/")) > 1)
        self.client.acquire("late")
        self.assertGreater(len(balancer.saw("/late/")), 1)

    def test_a_call_that_strays_again_is_repeated_without_another_ping(self):
        self.set_limit("peers.STRAYING_S", HOUR_S)
        balancer, turns = self.nodes[0], itertools.cycle((1, 2))

        def readiness():
            if len(balancer.saw("/late/")) > 1:
                self.over.wait()
            return self.readiness(next(turns))

        balancer.identity = lambda: self.identity(next(turns))
        balancer.scripts["/readyz"] = readiness
        self.connect(balancer.url)
        self.silent = {3}
        balancer.scripts["/late/"] = lambda: wait_for(lambda: len(balancer.saw("/late/")) > 3)
        self.hasten()
        self.client.acquire("late")
        self.assertGreater(len(balancer.saw("/late/")), 3)

    def test_no_connection_to_a_former_leader_is_kept(self):
        self.connect(self.urls)
        self.leader = 2
        names = (f"next{each}" for each in itertools.count())
        wait_for(lambda: self.client.acquire(next(names)) and self.nodes[1].saw("/next"))
        idle = self.client._core.transport.connections._idle
        self.assertEqual({each.endpoint.port for each in idle}, {self.nodes[1].server_port})

    def test_a_close_gets_past_a_silent_node_and_ends_all_threads(self):
        self.set_limit("cleanup.CLOSE_S", HOUR_S)
        self.set_limit("pings.PING_S", HOUR_S)
        self.connect(self.urls[:2])
        self.silent, self.leader = {1}, 2
        self.hasten()
        self.client.close(release_all=True)
        self.assertTrue(self.nodes[1].saw("DELETE /v1/sessions"))
        self.wait_for_threads()

    def test_a_close_during_a_look_at_the_attempts_leaves_no_ping(self):
        self.set_limit("pings.PING_S", HOUR_S)
        self.connect(self.urls[:2])
        monitor, closed = self.client._core.transport._monitor, threading.Event()
        probe = monitor._probe

        def close_first(*arguments):
            if not closed.is_set():
                self.client.close()
                closed.set()
            probe(*arguments)

        self.enterContext(mock.patch.object(monitor, "_probe", close_first))
        self.enterContext(mock.patch.object(self.client._core.sessions, "all", list))
        self.silent = {1}
        self.hasten()
        self.assertRaises(holdfast.ClientClosed, self.client.get, "a")
        closed.wait()
        self.wait_for_threads()

    def test_a_slow_call_stays_with_a_node_that_answers_pings(self):
        self.connect((leader := self.nodes[0]).url)
        self.assertFalse(leader.saw("/readyz"))
        leader.scripts["/slow/"] = lambda: wait_for(lambda: len(leader.saw("/readyz")) >= 3)
        self.hasten()
        self.client.acquire("slow")
        self.assertEqual(len(leader.saw("/slow/")), 1)
