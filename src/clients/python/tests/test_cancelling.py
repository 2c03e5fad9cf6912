"""A loss cancels an asyncio block, and the client then leaves its lease to run out."""

import asyncio
from contextlib import asynccontextmanager, suppress
from unittest import mock

from fake_node import NodeTest, wait_for

import holdfast
import holdfast.aio


async def turns():
    """Let the loop deliver a cancellation, if one is on its way."""
    for _ in range(10):
        await asyncio.sleep(0)


async def lose(lease):
    lease._hold.lose("it was not renewed in time")
    await turns()
    return "went on"


class Cancelling(NodeTest):
    def setUp(self):
        super().setUp()
        self.tasks = holdfast.aio.Client._over(self.client)

    def steps_after_a_loss(self, holding):
        async def main():
            with self.assertRaises(holdfast.LeaseLost):
                await holding(body)
            await turns()
            self.assertEqual(asyncio.current_task().cancelling(), 0)

        async def body(*, lease):
            steps.append(await lose(lease))

        steps = []
        asyncio.run(main())
        return steps

    def test_every_form_of_block_is_cancelled(self):
        @asynccontextmanager
        async def wrapped():
            async with self.tasks.lock("a") as lease:
                yield lease

        async def inline(body):
            async with self.tasks.lock("a"), self.tasks.lock("a", reentrant=True) as lease:
                await body(lease=lease)

        async def elected(body):
            async with await self.tasks.elect("a", "me", cancel_on_loss=None) as lease:
                await body(lease=lease)

        async def in_wrapper(body):
            async with wrapped() as lease:
                await body(lease=lease)

        decorated = [
            lambda body, c=each: c.locked("a")(body)() for each in (self.tasks, self.client)
        ]
        for holding in (inline, elected, in_wrapper, *decorated):
            self.assertEqual(self.steps_after_a_loss(holding), [])

    def test_a_block_that_opts_out_and_the_reader_of_a_generator_go_on(self):
        async def inline():
            async with self.tasks.lock("a") as lease:
                yield lease

        @self.tasks.locked("a")
        async def decorated(*, lease):
            yield lease

        async def elected(body):
            async with await self.tasks.elect("a", "me", cancel_on_loss=False) as lease:
                await body(lease=lease)

        async def read(rows, body):
            async for lease in rows():
                await body(lease=lease)

        for holding in (
            lambda body: self.tasks.locked("a", cancel_on_loss=False)(body)(),
            elected,
            lambda body: read(inline, body),
            lambda body: read(decorated, body),
        ):
            self.assertEqual(self.steps_after_a_loss(holding), ["went on"])

    def test_the_lease_is_released_only_after_a_ttl_although_its_session_is_renewed(self):
        self.steps_after_a_loss(lambda body: self.tasks.locked("a")(body)())
        (session,) = self.client._core.sessions.all()
        with session.lock:
            session.cleanup.find_abandoned()
        self.skipped += 1300
        wait_for(lambda: self.node.saw("renew"))
        self.assertEqual(self.node.saw("DELETE"), [])
        self.skipped += 2301
        wait_for(lambda: self.node.saw("DELETE /v1/leases/a"))

    def test_a_later_close_does_not_free_it_either(self):
        self.steps_after_a_loss(lambda body: self.tasks.locked("a")(body)())
        self.client.acquire("plain")
        self.client.close(release_all=True)
        self.assertEqual(self.node.saw("DELETE"), ["DELETE /v1/leases/plain"])

    def test_a_close_tells_a_block_and_frees_its_lock_when_it_returns(self):
        async def main():
            with suppress(holdfast.LeaseLost):
                async with self.tasks.lock("a") as lease:
                    told.append(lease)
                    await lease.lost.wait()
                    told.append(await turns())

        async def close():
            await asyncio.to_thread(wait_for, lambda: told)
            await self.tasks.close()

        async def both():
            await asyncio.gather(main(), close())

        told = []
        self.enterContext(mock.patch("holdfast._closing.STOP_S", 600))
        asyncio.run(both())
        self.assertEqual((len(told), len(self.node.saw("DELETE /v1/sessions"))), (2, 1))

    def test_the_end_of_renewals_cancels_it_and_leaves_its_lock_taken(self):
        async def block():
            async with self.tasks.lock("a"):
                inside.set()
                await asyncio.Event().wait()

        async def main():
            task = asyncio.create_task(block())
            await inside.wait()
            await self.tasks.close()
            with self.assertRaises(holdfast.LeaseLost):
                await asyncio.wait_for(task, 120)

        inside = asyncio.Event()
        asyncio.run(main())
        self.client.close()
        self.assertEqual(self.node.saw("DELETE"), [])

    def test_a_block_that_closes_its_client_goes_on_until_its_lease_is_unsafe(self):
        async def block():
            async with self.tasks.lock("a"):
                await asyncio.create_task(self.tasks.close())
                steps.append(await turns())
                self.skipped += 3600
                await asyncio.Event().wait()

        steps = []
        self.assertRaises(holdfast.LeaseLost, asyncio.run, asyncio.wait_for(block(), 120))
        self.assertEqual((len(steps), self.node.saw("DELETE")), (1, []))
