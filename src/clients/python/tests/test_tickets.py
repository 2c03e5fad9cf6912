"""Tickets and namespaces in blocks, decorators and tasks. The conformance suite has the rest."""

import asyncio
import threading
import unittest

import holdfast
import holdfast.aio
from holdfast.testing import FakeNode


class Tickets(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(FakeNode())
        self.client = self.node.client()

    def test_the_end_of_a_block_leaves_a_detached_lease_alone(self):
        with self.client.lock("a", detachable=True) as lease:
            with self.client.lock("a", reentrant=True) as inner:
                self.assertRaisesRegex(holdfast.BadRequest, "reentrant", inner.detach)
                self.assertRaisesRegex(holdfast.BadRequest, "reentrant", lease.detach)
            ticket = lease.detach()
            self.assertEqual((lease.state, lease.lost.is_set()), ("released", False))
            self.assertRaises(holdfast.LeaseLost, lease.detach)
        self.client.close()
        with self.node.client().resume(ticket) as resumed:
            self.assertGreater(resumed.token, lease.token)
        self.assertIsNone(self.node.get("a").holder)

    def test_a_task_detaches_and_resumes(self):
        async def main():
            view = self.node.async_client().namespace("jobs/")
            async with view.lock("a", detachable=True) as lease:
                ticket = await lease.detach()
            async with await view.resume(ticket) as resumed:
                self.assertEqual((resumed.name, resumed.relative_name), ("jobs/a", "a"))
                self.assertEqual((await view.get("a")).name, "a")
            with self.assertRaises(holdfast.StaleTicket):
                await view.resume(ticket)

        asyncio.run(main())

    def test_bad_arguments_are_refused(self):
        for bad in [None, 7, b"hft1"]:
            self.assertRaises(holdfast.BadRequest, self.client.resume, bad)
            self.assertRaises(holdfast.BadRequest, self.client.namespace, bad)
        with self.assertRaisesRegex(holdfast.BadRequest, "owner"):
            self.client.acquire("a", detachable=True, owner="me")

    def test_a_decorator_of_a_view_takes_its_prefix_literally_and_enters_the_full_name(self):
        view = self.client.namespace("{tag}/")

        @view.locked("orders/{number}", reentrant=True)
        def work(number, *, lease):
            return lease.token, lease.relative_name

        @view.locked("orders/{number}")
        async def in_task(number, *, lease):
            return lease.name

        with self.client.lock("{tag}/orders/7") as outer:
            self.assertEqual(work(7), (outer.token, "orders/7"))
        self.assertEqual(asyncio.run(in_task(8)), "{tag}/orders/8")

    def before_the_reply_of_a_take_over(self, step):
        routes = self.node._server.routes
        serve, steps = routes.serve, [step]

        def held(method, path, *rest):
            answer = serve(method, path, *rest)
            if path.endswith("take-over") and steps:
                steps.pop()()
            return answer

        routes.serve = held

    def test_a_cancelled_resume_frees_the_lock(self):
        ticket = self.client.acquire("a", detachable=True, ttl=600).detach()
        is_cancelled = threading.Event()

        async def main():
            loop, client = asyncio.get_running_loop(), self.node.async_client()
            self.before_the_reply_of_a_take_over(
                lambda: (loop.call_soon_threadsafe(task.cancel), is_cancelled.wait())
            )
            task = asyncio.create_task(client.resume(ticket))
            await asyncio.wait([task])
            is_cancelled.set()
            self.assertTrue(task.cancelled())
            await (await client.acquire("a", wait=30)).release()

        asyncio.run(main())

    def test_a_resume_that_a_close_interrupts_has_an_unknown_outcome(self):
        ticket = self.client.acquire("a", detachable=True, ttl=600).detach()
        self.before_the_reply_of_a_take_over(self.client.close)
        with self.assertRaises(holdfast.ClientClosed) as raised:
            self.client.resume(ticket)
        self.assertEqual(raised.exception.outcome, "unknown")

    def test_a_session_that_the_cluster_has_ended_is_forgotten(self):
        lease = self.client.acquire("a", detachable=True)
        session = lease._hold.session
        session.end("its renewal was answered with SESSION_EXPIRED")
        self.assertRaises(holdfast.LeaseLost, lease.detach)
        with self.client.lock("b", detachable=True):
            self.assertNotIn(session, self.client._core.sessions.all())

    def test_a_subclass_keeps_a_prefix_of_its_own(self):
        class Mine(holdfast.Client):
            pass

        class InTasks(holdfast.aio.Client):
            pass

        async def main():
            async with InTasks(self.node.url) as client:
                client.prefix = client._prefix = "mine/"
                async with client.lock("b") as lease:
                    return (await client.get("a")).name, lease.name

        with Mine(self.node.url) as client:
            client.prefix = client._prefix = client._full = "mine/"
            with client.lock("a") as lease:
                self.assertEqual(lease.name, "a")
        self.assertEqual(asyncio.run(main()), ("a", "b"))

    def test_the_details_of_a_snapshot_show_no_lock_outside(self):
        with self.client.lock(["st/", "st/a"]):
            watch = self.client.namespace("st/").watch_prefix("", snapshot=True)
            self.assertEqual([row["name"] for row in next(watch).details["locks"]], ["st/a"])
