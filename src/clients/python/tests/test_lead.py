"""Which errors of its work end `lead`, in both clients."""

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from unittest import mock

from fake_node import NodeTest, refusal, wait_for

import holdfast
import holdfast.aio


class Lead(NodeTest):
    def setUp(self):
        super().setUp()
        for module in ("_client", "aio"):
            self.enterContext(mock.patch(f"holdfast.{module}.BACKOFF_MAX_S", 0))

    def lead(self, work, **options):
        return self.client.lead("a", "me", work, **options)

    def terms_with(self, first_term):
        """Return how many terms it takes until the work returns."""
        terms = []

        def work(leadership):
            terms.append(leadership)
            return first_term(leadership) if len(terms) == 1 else len(terms)

        return self.lead(work)

    def test_it_stands_again_after_an_error_of_the_client_once_the_lease_is_lost(self):
        for error in (holdfast.Unavailable("no node"), holdfast.LockBusy("another lock")):

            def fail(leadership, error=error):
                leadership._hold.lose("it was not renewed in time")
                raise error

            self.assertEqual(self.terms_with(fail), 2)

    def test_it_stands_again_after_an_outage_that_the_lease_has_outlasted(self):
        def refuse_until_the_timeout():
            del self.node.scripts["DELETE"]
            self.skipped += 601
            return refusal("NO_QUORUM")

        def fail(_):
            self.node.scripts["DELETE"] = refuse_until_the_timeout
            raise holdfast.Unavailable("from proclaim")

        self.assertEqual(self.terms_with(fail), 2)

    def test_an_error_while_it_leads_or_an_exit_after_a_loss_ends_it(self):
        def fail(_):
            raise holdfast.Unavailable("of another cluster")

        def leave(leadership):
            leadership._hold.lose("it was taken away")
            raise SystemExit

        self.assertRaises(holdfast.Unavailable, self.terms_with, fail)
        self.assertRaises(SystemExit, self.terms_with, leave)

    def test_an_exception_of_the_program_ends_it_after_a_loss_too(self):
        def fail(leadership):
            leadership._hold.lose("it was taken away")
            raise ConnectionError("no database")

        self.assertRaises(ConnectionError, self.terms_with, fail)

    def test_a_close_gives_the_lock_up_only_after_the_work_has_returned(self):
        def work(leadership):
            self.client.close()
            self.assertTrue(leadership.lost.is_set())
            self.assertEqual(self.node.saw("DELETE"), [])

        self.assertRaises(holdfast.ClientClosed, self.lead, work)
        wait_for(lambda: self.node.saw("DELETE /v1/sessions"))

    def test_a_close_keeps_only_the_lock_of_a_leader_at_work(self):
        other = self.client.acquire("other")
        self.node.busy.add("busy")
        self.enterContext(ThreadPoolExecutor()).submit(self.client.acquire, "busy", wait=None)
        wait_for(lambda: self.node.streams)

        def work(_):
            self.client.close(release_all=True)
            self.assertTrue(other.lost.is_set())
            self.assertTrue(self.node.cancelled)
            freed = [each for each in self.node.saw("DELETE") if "/requests/" not in each]
            self.assertEqual(freed, ["DELETE /v1/leases/other"])

        self.assertRaises(holdfast.ClientClosed, self.lead, work)

    def test_it_returns_after_a_close_only_when_its_lock_is_free(self):
        answered = []
        self.node.scripts["DELETE /v1/sessions"] = lambda: answered.append(time.sleep(0.2))
        self.assertRaises(holdfast.ClientClosed, self.lead, lambda _: self.client.close())
        self.assertTrue(answered)

    def test_it_takes_a_wait(self):
        self.assertEqual(self.lead(lambda _: "done", wait=5000), "done")
        self.assertLessEqual(self.node.last_wait_ms, 3_600_000)
        self.node.scripts["acquire"] = lambda: refusal("LOCK_BUSY")
        self.assertRaises(holdfast.LockBusy, self.lead, print, wait=0)


class LeadInTask(Lead):
    def lead(self, work, **options):
        async def in_task(leadership):
            return work(leadership)

        client = holdfast.aio.Client._over(self.client)
        return asyncio.run(client.lead("a", "me", in_task, **options))

    def test_a_close_waits_for_work_that_stops(self):
        self.enterContext(mock.patch("holdfast._closing.STOP_S", 120))
        client, closing = holdfast.aio.Client._over(self.client), []

        async def work(_):
            closing.append(asyncio.create_task(client.close()))
            try:
                await asyncio.Event().wait()
            finally:
                await asyncio.wait(closing, timeout=0.2)
                self.assertEqual((closing[0].done(), self.node.saw("DELETE")), (False, []))

        async def main():
            with self.assertRaises(holdfast.ClientClosed):
                await client.lead("a", "me", work)
            await closing[0]
            self.assertEqual(len(self.node.saw("DELETE /v1/sessions")), 1)

        asyncio.run(main())

    def test_the_callers_cancellation_ends_it_although_the_work_takes_it_for_a_loss(self):
        async def work(leadership):
            if len(self.node.acquires) == 1:
                leadership._hold.lose("it was taken away")
                asyncio.current_task().cancel()
                with suppress(asyncio.CancelledError):
                    await asyncio.Event().wait()

        leading = holdfast.aio.Client._over(self.client).lead("a", "me", work)
        self.assertRaises(asyncio.CancelledError, asyncio.run, leading)
