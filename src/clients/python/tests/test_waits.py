"""Waits: the early answer, the stream of a session, cancels, and the sessions that waits take."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from fake_node import FakeNode, NodeTest, refusal, wait_for

import holdfast
import holdfast.aio
from holdfast._lanes import LANES_LEAST, Lane, Lanes
from holdfast._scope import PAUSE_MAX_S, Scope, block
from holdfast._threads import Signal


class Waits(NodeTest):
    def start(self, *arguments, **options):
        pool = ThreadPoolExecutor(1)
        self.addCleanup(pool.shutdown, wait=False)
        return pool.submit(self.client.acquire, *arguments, **{"wait": None} | options)

    def test_a_grant_comes_on_the_stream(self):
        self.node.busy.add("a")
        waiting = self.start("a", shared=True)
        wait_for(lambda: self.node.streams and len(self.node.saw("acquire")) == 2)
        self.node.end_wait("a")
        lease = waiting.result()
        self.assertEqual((lease.name, lease.mode, lease.state), ("a", "shared", "held"))
        self.assertEqual(len(self.node.saw("acquire")), 2)

    def test_a_grant_that_no_stream_has_is_found_by_a_resend(self):
        self.node.busy.add("a")
        waiting = self.start("a")
        wait_for(lambda: self.node.streams and len(self.node.saw("acquire")) == 2)
        self.node.busy.clear()
        self.node.streams.pop().put(None)
        self.assertEqual(waiting.result().state, "held")
        self.assertEqual(len(self.node.acquires), 1)

    def test_a_wait_goes_on_if_no_stream_can_be_opened(self):
        self.node.busy.add("a")
        self.node.scripts["/watch"] = lambda: refusal("FORBIDDEN")
        waiting = self.start("a")
        wait_for(lambda: self.node.saw("/watch"))
        self.node.busy.clear()
        self.skipped += 6
        self.assertEqual(waiting.result().state, "held")

    def test_a_wait_ends_by_the_callers_clock_too(self):
        self.node.busy.add("a")
        waiting = self.start("a", wait=100)
        wait_for(lambda: self.node.streams)
        self.skipped += 102
        self.assertIsInstance(waiting.exception(), holdfast.WaitTimeout)
        self.assertIn(waiting.exception().details["request_id"], self.node.acquires)
        wait_for(lambda: self.node.saw("DELETE /v1/requests/"))

    def test_a_wait_that_nobody_chose_fits_the_clusters_limit(self):
        def refuse():
            if self.node.last_body["wait_ms"] > 4000:
                return refusal("BAD_REQUEST", field="wait_ms")

        self.node.scripts["acquire"] = refuse
        self.client.acquire("a").release()
        self.assertTrue(2000 <= self.node.last_wait_ms <= 4000)
        self.client.acquire("b").release()
        self.assertRaises(holdfast.BadRequest, self.client.acquire, "c", wait=10)
        # A wait without a limit cannot be halved.
        self.assertRaises(holdfast.BadRequest, self.client.elect, "d", "me")

    def test_only_a_wait_behind_another_claim_takes_a_session_with_its_ttl(self):
        with self.client.acquire("a", ttl=600), ThreadPoolExecutor(1) as pool:
            self.assertEqual(self.node.session_ttls, [None])
            for ttl in (600, 600, 601, 602, 700, 650, 800):
                pool.submit(self.client.acquire, "a", ttl=ttl).result().release()
        self.assertEqual(self.node.session_ttls, [None, 600_000, 601_000, 602_000, 700_000])
        used = [body["session_id"] for body in self.node.acquires.values()]
        self.assertEqual((used[1], used[6], used[7]), (used[2], used[5], used[5]))

    def test_a_wait_takes_the_default_ttl_of_the_lease_ahead_of_it(self):
        lease = {"names": ["a"], "name": "a", "mode": "exclusive", "held": True, "replay": False}
        self.node.scripts["acquire"] = lambda: self.node.grant("a", 1) | lease | {"ttl_ms": 900_000}
        self.client.acquire("a")
        self.client.acquire("a")
        self.assertEqual(self.node.session_ttls, [None, 900_000])

    def test_a_wait_avoids_a_shared_session_that_a_longer_wait_may_raise(self):
        self.node.busy.add("long")
        self.start("long", ttl=7200)
        wait_for(lambda: self.node.acquires)
        self.client.acquire("a")
        self.client.acquire("a")
        self.assertEqual(self.node.session_ttls, [None, 3_600_000])

    def grant_by_policy(self, name):
        """Give this lock a default TTL that is longer than that of a session."""
        lease = {"names": [name], "name": name, "mode": "exclusive", "held": True, "replay": False}
        grant = self.node.grant(name, 1) | lease | {"ttl_ms": 7_200_000}
        self.node.scripts[f"/{name}/acquire"] = lambda: grant

    def test_a_wait_avoids_a_shared_session_that_a_grant_has_raised(self):
        self.grant_by_policy("report")
        self.client.acquire("report").release()
        self.client.acquire("a")
        self.client.acquire("a")
        self.assertEqual(self.node.session_ttls, [None, 3_600_000])

    def test_a_wait_avoids_a_further_session_that_a_grant_has_raised(self):
        self.client.acquire("report", ttl=7200)
        self.grant_by_policy("report")
        self.client.acquire("report")
        for _ in range(3):
            self.client.acquire("a")
        self.assertEqual(self.node.session_ttls, [None, 3_600_000, 3_600_000])
        self.client.close(release_all=True)
        self.assertEqual(len(self.node.saw("DELETE /v1/sessions")), 3)

    def test_a_refused_further_session_leaves_the_shared_one(self):
        first = self.client.acquire("a", ttl=600)
        self.node.scripts["POST /v1/sessions?"] = lambda: refusal("LIMIT", field="sessions")
        for _ in range(2):
            self.client.acquire("a", ttl=600).release()
        first.release()
        self.assertEqual(len(self.node.saw("POST /v1/sessions?")), 2)

    def test_a_wait_whose_session_ends_queues_again(self):
        self.node.busy.add("a")
        waiting = self.start("a")
        wait_for(lambda: self.node.streams)
        self.node.streams.pop().put(("error", refusal("SESSION_EXPIRED")))
        wait_for(lambda: len(self.node.acquires) == 2 and self.node.streams)
        self.node.end_wait("a")
        self.assertEqual(waiting.result().state, "held")

    def test_many_tasks_share_few_connections_and_threads_and_are_cancelled_together(self):
        async def work():
            async with holdfast.aio.Client(self.node.url, timeout=600) as client:
                self.node.busy.update(names := [str(each) for each in range(300)])
                tasks = [asyncio.create_task(client.acquire(each, wait=None)) for each in names]
                await asyncio.to_thread(wait_for, lambda: len(self.node.acquires) == 300)
                threads = [each for each in threading.enumerate() if each.name == "holdfast"]
                self.assertLessEqual(max(len(threads), len(self.node.peers)), 16)
                gate = self.hold_back("/v1/requests/")
                for task in tasks:
                    task.cancel()
                await asyncio.wait(tasks)
                gate.set()
                await asyncio.to_thread(wait_for, lambda: len(self.node.cancelled) == 300)
                self.assertLess(len(self.node.saw("/v1/requests/")), 10)

        asyncio.run(work())

    def test_the_grant_of_an_abandoned_wait_is_released_before_its_cancel_is_answered(self):
        self.node.busy.add("a")
        self.hold_back("/v1/requests/")
        waiting = self.start("a", wait=100)
        wait_for(lambda: self.node.streams)
        self.skipped += 102
        self.assertIsInstance(waiting.exception(), holdfast.WaitTimeout)
        self.node.end_wait("a")
        wait_for(lambda: self.node.saw("DELETE /v1/leases/a"))

    def test_a_waiting_call_does_not_poll(self):
        scope, pauses = Scope(self.client._core.scope), []

        scope._sleeper = lambda: mock.Mock(sleep=pauses.append)
        block(scope.wait(Signal(), lambda: pauses, float("inf")))
        self.assertEqual(pauses, [PAUSE_MAX_S])

    def test_a_renewal_passes_requests_that_take_all_lanes(self):
        lease = self.client.acquire("held")
        self.hold_back("acquire")
        for at in range(LANES_LEAST + 2):
            self.start(str(at))
        wait_for(lambda: len(self.node.saw("acquire")) == 1 + LANES_LEAST)
        self.skipped += 10
        wait_for(lambda: self.node.saw("/renew"))
        self.assertEqual((len(self.node.saw("acquire")), lease.state), (1 + LANES_LEAST, "held"))

    def test_lanes_go_to_a_shard_without_any_and_then_to_urgent_requests(self):
        lanes = Lanes()
        shards = ["main"] * (LANES_LEAST + 2) + ["other"]
        *full, ordinary, urgent, other = every = [Lane(each) for each in shards]
        for lane in every:
            lanes.enter(lane, "urgent" if lane is urgent else "ordinary")
        self.assertEqual([each.is_open for each in (ordinary, urgent, other)], [False, False, True])
        for lane in (other, full[0]):
            lanes.leave(lane, False)
        self.assertEqual((ordinary.is_open, urgent.is_open), (False, True))
        lanes.leave(full[1], True)
        self.assertEqual(lanes.limit, LANES_LEAST + 1)

    def test_a_burst_of_waits_starves_no_other_request_and_ends_in_time(self):
        self.client.acquire("a")
        gate = self.hold_back("/a/acquire")
        waits = [self.start("a", wait=50) for _ in range(4 * LANES_LEAST)]
        lanes = self.client._core.transport.lanes
        wait_for(lambda: len(lanes._queues.get(("behind", "main"), ())) == 3 * LANES_LEAST)
        self.skipped += 52
        wait_for(lambda: sum(each.done() for each in waits) == 3 * LANES_LEAST)
        errors = {type(each.exception()) for each in waits if each.done()}
        self.assertEqual(
            (errors, len(self.node.acquires)), ({holdfast.WaitTimeout}, 1 + LANES_LEAST)
        )
        gate.set()

    def test_kinds_of_requests_take_turns(self):
        lanes, burst, other = Lanes(), [Lane("main") for _ in range(100)], Lane("main")
        for lane in burst:
            lanes.enter(lane, "behind")
        lanes.enter(other, "ordinary")
        for lane in burst[:2]:
            lanes.leave(lane, False)
        self.assertTrue(other.is_open)

    def test_tasks_of_a_loop_that_stands_still_keep_no_lane(self):
        lease, loop = self.client.acquire("held"), asyncio.new_event_loop()
        client, gate = holdfast.aio.Client._over(self.client), self.hold_back("acquire")
        tasks = [loop.create_task(client.acquire(str(at))) for at in range(5 * LANES_LEAST)]
        is_full = lambda: len(self.node.saw("acquire")) > LANES_LEAST  # noqa: E731
        loop.run_until_complete(asyncio.to_thread(wait_for, is_full))
        gate.set()
        lanes = self.client._core.transport.lanes
        wait_for(lambda: lanes.limit == 2 * LANES_LEAST)
        self.skipped += 121
        lease.release()
        loop.run_until_complete(asyncio.gather(*tasks))
        loop.close()

    def test_endpoints_of_two_clusters_are_refused(self):
        other = self.enterContext(FakeNode())
        self.addCleanup(other.shutdown)
        self.node.scripts["/v1/shards"] = lambda: {"shards": [], "cluster_id": "one"}
        other.scripts["/v1/shards"] = lambda: {"shards": [], "cluster_id": "two"}
        client = self.enterContext(holdfast.Client([self.node.url, other.url], timeout=600))
        with self.assertRaisesRegex(holdfast.BadRequest, "two clusters.*one.*two"):
            client.acquire("a")
        layout = [{"name": "main", "cluster_id": "one"}]
        other.scripts["/v1/shards"] = lambda: {"shards": layout, "cluster_id": "two"}
        client.acquire("a").release()
