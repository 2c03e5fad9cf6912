"""A close never hands a lock over in the middle of its work."""

import asyncio
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from unittest import mock

from fake_node import NodeTest, refusal, wait_for

import holdfast
import holdfast.aio
from holdfast._session import Session

HOUR = 3600
FREED = ["DELETE /v1/leases/a?unfinished=true", "DELETE /v1/sessions/s1"]


class ClosingTest(NodeTest):
    """A close waits for ten minutes, unless a test skips them."""

    def setUp(self):
        super().setUp()
        self.pool = self.enterContext(ThreadPoolExecutor(8))
        self.enterContext(mock.patch("holdfast._closing.STOP_S", 600))

    def drain_for(self, seconds):
        client = holdfast.Client(self.node.url, timeout=600, drain_timeout=seconds)
        self.client = self.enterContext(client)

    def start_work(self, name="a", **options):
        """Return the lease of a block in another thread, and a function that ends the block."""
        leases, may_end = [], threading.Event()
        self.addCleanup(may_end.set)

        def work():
            with self.client.lock(name, lock_delay=9, **options) as lease:
                leases.append(lease)
                may_end.wait()
            return "done"

        future = self.pool.submit(work)
        wait_for(lambda: leases)
        return leases[0], lambda: may_end.set() or future.result()

    def start_close(self):
        closing = self.pool.submit(self.client.close)
        wait_for(lambda: self.client._core.closing._closers or closing.done())
        return closing

    def give_up_waiting(self, **options):
        with mock.patch("holdfast._closing.STOP_S", 0):
            self.client.close(**options)


class WithoutDrain(ClosingTest):
    def test_work_is_told_and_its_lock_is_renewed_until_it_returns(self):
        self.enterContext(mock.patch("holdfast._closing.STOP_S", 3000))
        lease, end = self.start_work()
        closing = self.pool.submit(self.client.close)
        lease.lost.wait()
        self.skipped += 1300
        wait_for(lambda: self.node.saw("renew") or closing.done())
        self.assertEqual((closing.done(), self.node.saw("DELETE")), (False, []))
        with self.assertRaises(holdfast.LeaseLost) as raised:
            end()
        self.assertEqual(raised.exception.code, "SHUTTING_DOWN")
        closing.result()
        self.assertIn(FREED[0], self.node.requests)
        self.assertEqual(len(self.node.saw("DELETE /v1/sessions")), 1)

    def test_late_work_keeps_its_lock_and_session_through_two_closes_and_one_warning(self):
        (_, end), (_, end_other) = self.start_work(), self.start_work("b")
        self.client.acquire("plain")
        with self.assertLogs("holdfast", "WARNING") as logs:
            self.give_up_waiting(release_all=True)
            self.client.close()
        self.assertEqual(sum("keeps 'a', 'b' until" in each for each in logs.output), 1)
        self.assertEqual(self.node.saw("DELETE"), ["DELETE /v1/leases/plain"])
        self.assertTrue(self.client._core.sessions.all()[0].has_ended())
        self.assertRaises(holdfast.LeaseLost, end_other)
        self.assertEqual(self.node.saw("DELETE")[1:], ["DELETE /v1/leases/b?unfinished=true"])
        self.assertRaises(holdfast.LeaseLost, end)
        self.assertEqual(self.node.saw("DELETE")[2:], FREED)

    def test_the_last_share_of_a_reentrant_lease_frees_it(self):
        with self.assertRaises(holdfast.LeaseLost), self.client.lock("a", lock_delay=9):
            with suppress(holdfast.LeaseLost), self.client.lock("a", reentrant=True):
                self.client.close()
            during = self.node.saw("DELETE")
        self.assertEqual((during, self.node.saw("DELETE")), ([], FREED))

    def test_a_signal_handler_neither_waits_for_the_work_below_it_nor_frees_its_lock(self):
        self.drain_for(HOUR)
        earlier = signal.signal(signal.SIGTERM, lambda *_: self.client.close())
        self.addCleanup(signal.signal, signal.SIGTERM, earlier)
        with self.assertRaises(holdfast.LeaseLost), self.client.acquire("a", lock_delay=9):
            signal.raise_signal(signal.SIGTERM)
            during = self.node.saw("DELETE")
        self.assertEqual((during, self.node.saw("DELETE")), ([], FREED))

    def test_two_works_that_close_the_client_do_not_wait_for_each_other(self):
        inside = threading.Barrier(2)

        def work(name):
            with suppress(holdfast.LeaseLost), self.client.lock(name):
                inside.wait()
                self.client.close()

        list(self.pool.map(work, "ab"))
        self.assertTrue(self.node.saw("DELETE /v1/sessions"))

    def test_a_close_from_the_work_does_not_stop_the_renewals_of_one_from_outside(self):
        with suppress(holdfast.LeaseLost), self.client.lock("a") as lease:
            closing = self.start_close()
            self.client.close()
            has_ended = lease._hold.session.has_ended()
        closing.result()
        self.assertFalse(has_ended)

    def test_a_grant_beside_a_close_starts_no_work(self):
        for kind, step in ((Session, "adopt"), (holdfast.Lease, "__enter__")):
            client, real = holdfast.Client(self.node.url, timeout=600), getattr(kind, step)

            def close_first(*arguments, client=client, real=real):
                client.close()
                return real(*arguments)

            with mock.patch.object(kind, step, close_first):
                with self.assertRaises((holdfast.ClientClosed, holdfast.LeaseLost)):
                    with client.lock("a"):
                        self.fail("the work has started")

    def test_an_outage_delays_the_end_of_late_work_only_briefly(self):
        def refuse():
            self.skipped += 121
            return refusal("NO_QUORUM")

        _, end = self.start_work()
        self.node.scripts["DELETE"] = refuse
        self.give_up_waiting()
        self.assertRaises(holdfast.LeaseLost, end)
        self.assertEqual(len(self.node.saw("DELETE")), 2)


class WithDrain(ClosingTest):
    def setUp(self):
        super().setUp()
        self.drain_for(900)

    def test_the_timeout_is_checked_like_other_durations(self):
        for bad in (-1, None, True, "5", float("nan"), 86_401):
            with self.assertRaisesRegex(holdfast.BadRequest, "drain_timeout"):
                holdfast.Client(self.node.url, drain_timeout=bad)

    def test_holders_finish_untold_while_acquires_are_refused_and_waits_end(self):
        plain, (lease, end) = self.client.acquire("plain"), self.start_work()
        self.node.busy.add("busy")
        waiting = self.pool.submit(self.client.acquire, "busy", wait=None)
        wait_for(lambda: self.node.streams)
        with self.client.lock("own"):
            closing = self.start_close()
            self.assertRaises(holdfast.ClientClosed, self.client.acquire, "new")
            with self.client.lock("own", reentrant=True) as inner:
                inner.check()
        self.assertRaises(holdfast.ClientClosed, waiting.result)
        wait_for(lambda: self.node.cancelled)
        self.client.get("a")
        self.assertEqual((lease.state, end(), closing.done()), ("held", "done", False))
        plain.release()
        closing.result()
        self.assertEqual(self.node.saw("unfinished"), [])

    def test_work_is_told_when_the_drain_ends(self):
        lease, end = self.start_work()
        closing = self.start_close()
        wait_for(lambda: self.client._core.closing._has_cancelled)
        self.skipped += 901
        lease.lost.wait()
        self.assertEqual(self.node.saw("DELETE"), [])
        self.assertRaises(holdfast.LeaseLost, end)
        closing.result()

    def test_a_leader_has_the_whole_drain_to_stop(self):
        leads, may_end = threading.Event(), threading.Event()
        self.addCleanup(may_end.set)
        leading = self.pool.submit(
            self.client.lead, "a", "me", lambda _: leads.set() or may_end.wait()
        )
        leads.wait()
        with mock.patch("holdfast._closing.Gate") as gate:
            gate().wait.side_effect = lambda _: may_end.set()
            self.give_up_waiting()
        self.assertTrue(may_end.is_set(), "the close has not waited")
        self.assertRaises(holdfast.ClientClosed, leading.result)

    def test_the_work_of_lead_is_told_at_once(self):
        plain, leads = self.client.acquire("plain"), threading.Event()

        def work(leadership):
            leads.set()
            leadership.lost.wait()

        leading = self.pool.submit(self.client.lead, "a", "me", work, lock_delay=9)
        leads.wait()
        closing = self.start_close()
        self.assertRaises(holdfast.ClientClosed, leading.result)
        self.assertEqual((plain.state, self.node.saw("DELETE")), ("held", FREED[:1]))
        plain.release()
        closing.result()


class InTasks(ClosingTest):
    def test_a_drain_lets_many_tasks_of_the_closing_loop_finish(self):
        async def work(name):
            async with client.lock(name):
                await inside.wait()
                while not self.client._core.closing.has_begun:
                    await asyncio.sleep(0.01)
            return name

        async def close():
            await inside.wait()
            await client.close()

        async def main():
            return await asyncio.gather(*map(work, names), close())

        self.drain_for(HOUR)
        client, names = holdfast.aio.Client._over(self.client), [f"n{e}" for e in range(100)]
        inside = asyncio.Barrier(len(names) + 1)
        self.assertEqual(asyncio.run(main()), [*names, None])

    def test_a_task_that_closes_the_client_frees_its_lock_at_the_end_of_its_block(self):
        async def main():
            with self.assertRaises(holdfast.LeaseLost):
                async with client.lock("a", lock_delay=9):
                    await client.close()
                    during = self.node.saw("DELETE")
            self.assertEqual((during, self.node.saw("DELETE")), ([], FREED))

        client = holdfast.aio.Client._over(self.client)
        asyncio.run(main())
