"""Tickets and namespaces in blocks, decorators and tasks. The conformance suite has the rest."""

import asyncio
import unittest

import holdfast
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
