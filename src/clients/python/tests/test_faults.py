"""Interruptions, exhausted resources and partial failures."""

import asyncio
import gc
import math
import signal
import threading
from unittest import mock

from fake_node import TIMES, FakeNode, NodeTest, refusal, wait_for

import holdfast
import holdfast.aio
from holdfast import _clock
from holdfast._scope import block


def without_threads():
    start = threading.Thread.start

    def refuse(thread):
        if thread.name == "holdfast":
            raise RuntimeError("can't start new thread")
        start(thread)

    return mock.patch.object(threading.Thread, "start", refuse)


class Faults(NodeTest):
    def gate(self):
        self.addCleanup((gate := threading.Event()).set)
        return gate

    def acquire_with_reserves(self):
        lease = self.client.acquire("a")
        wait_for(lease._hold.session.transport.reserves.notices._running.locked)
        wait_for(lease._hold.session.transport.reserves.renewals._running.locked)
        return lease

    def test_an_exception_from_a_signal_leaves_no_lock_behind(self):
        for step in ("__init__", "__enter__", "__exit__"):
            with mock.patch.object(holdfast.Lease, step, lambda *_: 1 / 0):
                with self.assertRaises(ZeroDivisionError), self.client.lock(step):
                    pass
        self.client.acquire("kept")
        gc.collect()
        wait_for(lambda: len(set(self.node.saw("DELETE /v1/leases/__"))) == 3)
        self.assertEqual(self.node.saw("leases/kept"), [])

    def test_the_timeout_of_a_signal_handler_is_no_network_fault(self):
        def handler(*_):
            raise TimeoutError("my time limit")

        def interrupt():
            del self.node.scripts["acquire"]
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, handler))
        self.node.scripts["acquire"] = interrupt
        with self.assertRaisesRegex(TimeoutError, "my time limit"):
            self.client.acquire("a")

    def test_a_watch_resumes_after_an_interrupted_read(self):
        def read(transport, scope, request, silence):
            yield "granted", {"revision": request.query["revision"]}
            raise KeyboardInterrupt

        with (
            mock.patch("holdfast._watch.read_events", read),
            self.client.watch("a", revision=7) as watch,
        ):
            self.assertEqual(next(watch).revision, 7)
            self.assertRaises(KeyboardInterrupt, next, watch)
            self.assertEqual(next(watch).revision, 8)

    def test_cleanup_resumes_when_threads_can_be_started_again(self):
        lease = self.client.acquire("a")
        with without_threads():
            self.skipped += 3600
            self.assertEqual(lease.state, "lost")
        wait_for(lambda: self.node.saw("DELETE /v1/leases/a"))

    def test_a_lease_is_renewed_while_no_thread_can_be_started(self):
        lease, other, gate = self.acquire_with_reserves(), self.client.acquire("b"), self.gate()
        told = []
        other.on_lost(lambda error: (told.append(error), gate.wait()))
        with without_threads():
            other._hold.session.disown(other._hold.id, {"cause": "forced"})
            wait_for(lambda: told)
            for _ in range(2):
                renewed_at = lease._hold.renewed_at
                self.skipped += 1300
                wait_for(lambda before=renewed_at: lease._hold.renewed_at > before)
        self.assertEqual(lease.state, "held")

    def test_a_forced_release_is_noticed_while_no_thread_can_be_started(self):
        lease = self.acquire_with_reserves()
        self.node.scripts = {"/leases/a/renew": lambda: refusal("STALE_LEASE", cause="forced")}
        with without_threads():
            self.skipped += 1300
            wait_for(lease.lost.is_set)

    def test_a_session_without_spare_threads_announces_a_loss_itself(self):
        self.enterContext(mock.patch("holdfast._reserve.start_thread", side_effect=RuntimeError))
        lease, told = self.client.acquire("a"), []
        lease.on_lost(told.append)
        with without_threads():
            self.skipped += 3600
            wait_for(lambda: told)

    def test_sessions_take_turns_in_the_spare_thread(self):
        reserve = self.acquire_with_reserves()._hold.session.transport.reserves.renewals
        gate, ran = self.gate(), []
        with without_threads():
            reserve.run(lambda: (ran.append("busy"), gate.wait()))
            wait_for(lambda: ran)
            reserve.run(lambda: ran.append("first"))
            reserve.run(lambda: ran.append("second"))
            gate.set()
            wait_for(lambda: len(ran) == 3)
        self.assertEqual(ran, ["busy", "first", "second"])

    def test_a_loss_is_announced_after_the_shortage_beside_a_callback_that_blocks(self):
        lease, gate, told = self.acquire_with_reserves(), self.gate(), []
        for _ in range(2):
            lease.on_lost(lambda error: (told.append(error), gate.wait()))
        with without_threads():
            self.skipped += 3600
            wait_for(lambda: told)
        wait_for(lambda: len(told) == 2)

    def test_a_loss_is_announced_while_a_renewal_without_a_thread_waits_for_its_token(self):
        asked, gate, told = [], self.gate(), []
        gate.set()
        self.client = self.enterContext(
            holdfast.Client(self.node.url, token=lambda: (asked.append(0), gate.wait(), "t")[2])
        )
        self.addCleanup(gate.set)
        self.acquire_with_reserves().on_lost(told.append)
        with without_threads():
            asked.clear()
            gate.clear()
            self.skipped += 1300
            wait_for(lambda: asked)
            self.skipped += 3600
            wait_for(lambda: told)

    def test_a_loss_is_announced_while_no_thread_can_be_started(self):
        lease, told = self.acquire_with_reserves(), []
        lease.on_lost(lambda _: 1 / 0)
        lease.on_lost(told.append)
        with self.assertLogs("holdfast", "ERROR"), without_threads():
            self.skipped += 3600
            wait_for(lambda: told)
        self.assertIsInstance(told[0], holdfast.LeaseLost)

    def test_a_task_releases_even_without_a_thread(self):
        async def work():
            lease = holdfast.aio.Lease(self.client.acquire("a"))
            with without_threads():
                async with lease:
                    pass

        asyncio.run(work())
        self.assertEqual(self.node.saw("DELETE"), ["DELETE /v1/leases/a"])

    def test_a_first_lock_needs_no_thread_and_is_renewed_once_there_is_one(self):
        with without_threads(), self.assertLogs("holdfast", "WARNING"):
            with self.client.lock("a"):
                self.assertNotIn("answer_queued", self.node.last_body)
            self.client.acquire("b")
        self.assertEqual(self.node.saw("DELETE"), ["DELETE /v1/leases/a"])
        self.client.acquire("c")
        self.skipped += 1300
        wait_for(lambda: self.node.saw("/renew"))

    def test_without_a_thread_a_loss_still_ends_a_wait_for_it(self):
        async def work():
            async with holdfast.aio.Client._over(self.client).lock("b", cancel_on_loss=True):
                self.skipped += 3600
                await asyncio.Event().wait()

        with without_threads():
            lease = self.client.acquire("a")
            lease._hold.deadline = _clock.now() + 0.01
            self.assertTrue(lease.lost.wait())
            with mock.patch("holdfast._hold.Hold.unwatched_s", return_value=0.01):
                self.assertRaises(holdfast.LeaseLost, asyncio.run, work())

    def test_a_wait_blocks_if_its_stream_gets_no_thread(self):
        self.client.acquire("first")
        self.node.scripts["acquire"] = lambda: (
            {"queued": True} if "answer_queued" in self.node.last_body else None
        )
        with without_threads():
            self.assertEqual(self.client.acquire("a", wait=None).state, "held")

    def test_only_a_passing_limit_is_retried(self):
        limits = (refusal("LIMIT", field=each, retry_after_ms=1) for each in ("rate", "waiters"))
        self.node.scripts["acquire"] = lambda: next(limits, None)
        with self.assertRaisesRegex(holdfast.LimitExceeded, "waiters"):
            self.client.acquire("a")

    def test_an_expiry_after_the_work_is_no_loss(self):
        self.node.scripts["/v1/leases"] = lambda: refusal("STALE_LEASE", cause="expired")
        with self.client.lock("a") as lease:
            pass
        self.assertEqual(lease.state, "released")

    def test_a_close_leaves_no_delay_for_unused_or_finished_leases(self):
        lease = self.client.acquire("done", lock_delay=60)
        self.node.scripts["/v1/"] = lambda: refusal("FORBIDDEN", outcome="unknown")

        async def until_closed(scope, _):
            wait_for(scope.check)

        with mock.patch("holdfast._scope.Scope.sleep_until", until_closed):
            self.assertRaises(holdfast.Forbidden, lease.release)
            self.assertRaises(holdfast.Forbidden, self.client.acquire, "cron", min_hold=60)
            wait_for(lambda: len(self.node.saw("DELETE")) > 1)
            self.node.scripts = {"/v1/requests": lambda: {"cancelled": False, "lease_id": "cron"}}
            self.client.close()
        self.assertIn("DELETE /v1/leases/cron?unused=true", self.node.requests)
        self.assertEqual(self.node.saw("DELETE /v1/sessions"), ["DELETE /v1/sessions/s1"])

    def test_a_refused_ttl_of_the_session_is_forgotten(self):
        session = self.client.acquire("a")._hold.session
        self.node.scripts["renew"] = lambda: refusal("BAD_REQUEST")
        for factor in (3, 2):
            block(session.lengthen(session.scope, factor * TIMES["ttl_ms"]))
        self.assertEqual(self.node.last_body, {"ttl_ms": 2 * TIMES["ttl_ms"]})

    def test_a_wait_that_blocks_stays_with_its_node_and_renews_the_session(self):
        other = self.enterContext(FakeNode())
        self.addCleanup(other.shutdown)
        other.scripts["/"] = lambda: refusal("UNAUTHENTICATED")
        client = self.enterContext(holdfast.Client([self.node.url, other.url], timeout=600))

        def time_out_once():
            self.assertNotIn("answer_queued", self.node.last_body)
            del self.node.scripts["acquire"]
            self.skipped += 130
            wait_for(lambda: self.node.saw("/leases?"))
            raise ConnectionError

        # This is the state after no thread could be started for the stream.
        client.acquire("first")._hold.session.waits._blocks_until = math.inf
        self.node.scripts["acquire"] = time_out_once
        self.assertEqual(client.acquire("a", ttl=300, wait=None).state, "held")
        self.assertTrue(self.node.saw("/v1/sessions/s1/renew"))

    def test_a_repeated_renewal_takes_a_new_connection(self):
        self.client.acquire("a")
        self.client._core.transport.skip_node("main")
        self.client.shards()
        self.assertEqual(len(self.node.peers), 2)

    def test_a_watch_of_a_prefix_in_several_shards_is_merged(self):
        def unless_merged():
            is_merged = "merge=true" in self.node.requests[-1]
            return refusal("COMPACTED" if is_merged else "CROSS_SHARD")

        self.node.scripts["/v1/watch"] = unless_merged
        self.assertRaises(holdfast.Compacted, self.client.watch_prefix, "jobs/", revision=7)

    def test_a_paused_acquire_names_the_closest_enclosing_lock(self):
        sent = []

        def pause_once():
            sent.append(self.node.last_body.get("within"))
            return refusal("SHARD_MOVING", reason="paused") if len(sent) == 1 else None

        self.node.scripts["inner/acquire"] = pause_once
        with self.client.lock("eu-outer"), self.client.lock("other"):
            self.client.acquire("eu-inner")
        self.assertEqual(sent, [None, "eu-outer"])
