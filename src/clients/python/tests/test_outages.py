"""What can never succeed again ends, and what outlasts an outage says so."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from fake_node import FakeNode, NodeTest, refusal, wait_for

import holdfast
import holdfast.aio

OURS = {"shards": [], "attached": True, "cluster_id": "ours"}
THEIRS = OURS | {"cluster_id": "theirs"}
DETACHED = THEIRS | {"attached": False, "shards": [{"name": "s1", "cluster_id": "ours"}]}


class OutageTest(NodeTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch("holdfast._transport.BACKOFF_MAX_S", 0.01))
        self.pool = ThreadPoolExecutor(50)
        self.addCleanup(self.pool.shutdown, wait=False)
        self.come_back()
        self.client.get("a")

    def come_back(self):
        self.node.scripts = {"/v1/shards": lambda: OURS}

    def answer_all(self, answer, seconds=50, rest=None):
        """Each such answer takes that time on the client's clock."""

        def slowly():
            self.skipped += seconds
            return answer

        self.node.scripts = {"/v1/shards": slowly, "/": rest or slowly}
        for stream in self.node.streams:
            stream.put(None)

    def replace(self, found=THEIRS, seconds=50):
        self.answer_all(found, seconds, lambda: refusal("BAD_REQUEST", field="holdfast-cluster"))

    def queue(self):
        self.node.busy.add("a")
        waiting = self.pool.submit(self.client.acquire, "a", wait=None)
        wait_for(lambda: self.node.streams and len(self.node.saw("acquire")) >= 2)
        return waiting

    def add_dead_endpoint(self):
        dead = self.enterContext(FakeNode())
        self.addCleanup(dead.shutdown)
        dead.scripts["/"] = lambda: {"page": "of a proxy"}
        self.client = self.enterContext(holdfast.Client([self.node.url, dead.url], timeout=600))
        self.client.get("a")

    def error_of(self, call):
        """Return None if the call outlasts many timeouts."""
        until = self.skipped + 6000
        wait_for(lambda: call.done() or self.skipped > until)
        return call.exception() if call.done() else None


class Endings(OutageTest):
    def assert_replaced(self, call, outcome="none"):
        error = self.error_of(call)
        self.assertIsInstance(error, holdfast.BadRequest)
        found = (error.code, error.details["field"], error.outcome)
        self.assertEqual(found, ("BAD_REQUEST", "endpoints", outcome))
        self.assertRegex(str(error), "cluster.*create a new client")

    def test_each_call_to_a_replaced_cluster_ends_after_one_timeout(self):
        client, in_tasks = self.client, holdfast.aio.Client._over(self.client)
        self.replace()
        for call in (
            lambda: client.get("a"),
            lambda: client.acquire("a", wait=None),
            lambda: client.acquire("a", ttl=5, detachable=True),
            lambda: client.lead("a", "me", print),
            lambda: asyncio.run(in_tasks.lead("a", "me", print)),
            lambda: client.observe("a"),
        ):
            began = self.skipped
            self.assert_replaced(self.pool.submit(call))
            self.assertAlmostEqual(self.skipped - began, 600, delta=150)
        self.come_back()
        client.acquire("a").release()

    def test_a_queued_wait_ends_and_is_cancelled_if_the_cluster_returns(self):
        waiting = self.queue()
        self.replace()
        self.assert_replaced(waiting, "unknown")
        until = self.skipped + 3000
        wait_for(lambda: self.skipped > until)
        self.come_back()
        wait_for(lambda: self.node.cancelled)

    def test_an_open_watch_ends(self):
        watch = self.client.watch("a")
        self.replace()
        self.assert_replaced(self.pool.submit(next, watch))

    def test_another_cluster_that_answers_briefly_in_an_outage_ends_no_wait(self):
        def answer():
            self.skipped += 50
            return THEIRS if 500 <= self.skipped <= 650 else {"page": "of a proxy"}

        self.node.scripts = {"/": answer}
        self.assertIsNone(self.error_of(self.pool.submit(self.client.acquire, "a", wait=None)))

    def test_a_shard_that_has_not_rejoined_is_an_outage(self):
        self.replace(DETACHED)
        self.assertIsNone(self.error_of(self.pool.submit(self.client.lead, "a", "me", print)))

    def test_another_cluster_beside_a_dead_endpoint_is_an_outage(self):
        self.add_dead_endpoint()
        self.replace()
        self.assertIsNone(self.error_of(self.pool.submit(self.client.lead, "a", "me", print)))

    def test_a_revoked_token_ends_a_queued_wait_although_an_endpoint_is_dead(self):
        self.add_dead_endpoint()
        waiting = self.queue()
        self.answer_all(refusal("UNAUTHENTICATED"), 20)
        self.assertIsInstance(self.error_of(waiting), holdfast.Unauthenticated)


class Warnings(OutageTest):
    def let_attempts_fail(self):
        count = len(self.node.requests) + 200
        wait_for(lambda: len(self.node.requests) > count)

    def test_many_waits_give_one_line_for_each_cause_and_interval(self):
        self.enterContext(mock.patch("holdfast._notices.REPEAT_S", 400))
        self.client.acquire("a").release()
        self.addCleanup(self.come_back)
        down = refusal("NO_QUORUM", message="two\nlines")
        with self.assertLogs("holdfast", "WARNING") as logs:
            self.answer_all(down, 0)
            for number in range(50):
                self.pool.submit(self.client.acquire, str(number), wait=None)
            self.let_attempts_fail()
            self.skipped += 301
            wait_for(lambda: logs.output)
            for _ in range(2):
                self.replace(seconds=0)
                self.let_attempts_fail()
                self.answer_all(down, 0)
                self.let_attempts_fail()
            self.skipped += 401
            wait_for(lambda: len(logs.output) >= 3)
        causes = [r"two\nlines", "client's cluster", "NO_QUORUM"]
        for line, cause in zip(logs.output, causes, strict=True):
            self.assertIn(cause, line)
