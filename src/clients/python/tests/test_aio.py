import asyncio
import queue
from functools import partial
from unittest import mock

from fake_node import NodeTest, wait_for

import holdfast.aio
from holdfast._loops import in_loop


def with_client(test):
    async def run(self):
        async with holdfast.aio.Client(self.node.url, timeout=600) as client:
            await test(self, client)

    return lambda self: asyncio.run(run(self))


class Aio(NodeTest):
    async def requests(self, word, count=1):
        await asyncio.to_thread(wait_for, lambda: len(self.node.saw(word)) >= count)

    async def cancel(self, task):
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task

    @with_client
    async def test_waits_block_no_other_call_and_are_cancelled_with_their_tasks(self, client):
        self.node.busy.add("busy")
        tasks = [asyncio.create_task(client.acquire("busy", wait=None)) for _ in range(40)]
        await asyncio.to_thread(wait_for, lambda: len(self.node.acquires) == 40)
        async with client.lock("free") as lease:
            self.assertEqual(lease.state, "held")
        for task in tasks:
            await self.cancel(task)
        await asyncio.to_thread(wait_for, lambda: len(self.node.cancelled) == 40)

    @with_client
    async def test_a_grant_that_its_task_never_sees_is_released_as_unused(self, client):
        task = asyncio.create_task(client.acquire("a", min_hold=60))
        gate = self.hold_back("acquire")
        await self.requests("acquire")
        gate.set()
        self.node.scripts["/v1/requests"] = lambda: {"cancelled": False, "lease_id": "a"}
        await self.cancel(task)
        await self.requests("DELETE /v1/leases/a?unused=true")

    @with_client
    async def test_many_wake_ups_wake_the_loop_once(self, client):
        loop, woken = asyncio.get_running_loop(), asyncio.Queue()
        with mock.patch.object(
            loop, "call_soon_threadsafe", wraps=loop.call_soon_threadsafe
        ) as wake:
            for at in range(100):
                in_loop(loop, partial(woken.put_nowait, at))
        self.assertEqual([await woken.get() for _ in range(100)], list(range(100)))
        self.assertEqual(wake.call_count, 1)

    @with_client
    async def test_a_loss_wakes_the_task_that_waits_for_it(self, client):
        lease = await client.elect("a", "me")
        waiting = asyncio.create_task(lease.lost.wait())
        await asyncio.sleep(0)
        self.assertFalse(waiting.done())
        self.skipped += 3600
        self.assertTrue(await waiting)

    @with_client
    async def test_a_cancelled_read_loses_no_event(self, client):
        events = queue.Queue()
        watch = holdfast.aio.Watch(iter(events.get, "end"))
        reading = asyncio.ensure_future(anext(watch))
        await asyncio.sleep(0)
        await self.cancel(reading)
        for each in ("first", None, "end"):
            events.put(each)
        self.assertEqual([each async for each in watch], ["first", None])
