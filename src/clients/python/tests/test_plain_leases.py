"""A close never frees a lease that the program has got and not released."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from unittest import mock

from fake_node import NodeTest, RivalTest, wait_for

import holdfast


class Kept(RivalTest):
    def test_each_kind_of_lease_keeps_its_lock_until_a_later_release(self):
        ticket = self.rival.acquire("resumed", detachable=True).detach()
        with self.assertLogs("holdfast", "WARNING") as logs, self.client as client:
            leases = [client.acquire("plain"), client.try_acquire("tried"), client.resume(ticket)]
            leases += [client.elect("elected", "me"), client.acquire(["one", "two"])]
            leases += [client.acquire("own", detachable=True), client.acquire("read", shared=True)]
        self.assertRegex("".join(logs.output), "'plain'.*[Rr]elease.*release_all=True")
        for lease in leases:
            self.assertEqual((lease.lost.is_set(), self.is_free(lease.name)), (True, False))
            self.assertRaises(holdfast.LeaseLost, lease.release)
            self.assertTrue(self.is_free(lease.name))

    def test_a_task_keeps_its_lock_until_a_later_release(self):
        async def main():
            async with self.tasks as client:
                lease = await client.acquire("a")
            self.assertEqual((lease.lost.is_set(), self.is_free()), (True, False))
            with self.assertRaises(holdfast.LeaseLost):
                await lease.release()
            self.assertTrue(self.is_free())

        asyncio.run(main())

    def test_a_block_that_comes_too_late_frees_the_lock_without_running(self):
        async def main():
            leases = self.client.acquire("a"), await self.tasks.acquire("b")
            self.client.close()
            with self.assertRaises(holdfast.LeaseLost), leases[0]:
                self.fail("the work has started")
            with self.assertRaises(holdfast.LeaseLost):
                async with leases[1]:
                    self.fail("the work has started")

        asyncio.run(main())
        self.assertEqual((self.is_free("a"), self.is_free("b")), (True, True))

    def test_release_all_frees_plain_leases_but_not_those_of_running_blocks(self):
        for is_repeated in (False, True):
            client = self.node.client()
            plain = client.acquire("plain")
            with suppress(holdfast.LeaseLost), client.lock("a"), client.acquire("b"):
                if is_repeated:
                    client.close()
                client.close(release_all=True)
                free = [self.is_free(name) for name in ("plain", "a", "b")]
            self.assertEqual((plain.state, free), ("lost", [True, False, False]))
            self.assertEqual((self.is_free("a"), self.is_free("b")), (True, True))

    def test_release_all_with_asyncio(self):
        async def main():
            await self.tasks.acquire("a")
            with self.assertRaises(holdfast.BadRequest):
                await self.tasks.close(release_all="no")
            await self.tasks.close(release_all=True)

        asyncio.run(main())
        self.assertTrue(self.is_free())

    def test_a_grant_that_a_close_overtakes_is_freed_and_never_returned(self):
        real = holdfast.Lease.__init__

        def close_first(*arguments):
            self.client.close()
            real(*arguments)

        with mock.patch.object(holdfast.Lease, "__init__", close_first):
            self.assertRaises(holdfast.ClientClosed, self.client.acquire, "a")
        self.assertTrue(self.is_free())


class Awaited(NodeTest):
    def test_the_close_tells_the_holder_and_renews_until_the_release(self):
        self.enterContext(mock.patch("holdfast._closing.STOP_S", 3000))
        lease = self.client.acquire("a")
        closing = self.enterContext(ThreadPoolExecutor()).submit(self.client.close)
        lease.lost.wait()
        self.skipped += 1300
        wait_for(lambda: self.node.saw("renew") or closing.done())
        self.assertEqual((closing.done(), self.node.saw("DELETE")), (False, []))
        self.assertRaises(holdfast.LeaseLost, lease.release)
        closing.result()
        self.assertEqual(len(self.node.saw("DELETE /v1/sessions")), 1)
