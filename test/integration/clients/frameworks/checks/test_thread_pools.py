"""A cancelled block keeps its lock under the threads of Starlette, AnyIO and asgiref."""

import asyncio
import threading
import unittest

from anyio.to_thread import run_sync
from asgiref.sync import sync_to_async
from starlette.concurrency import run_in_threadpool

from holdfast.testing import FakeNode

WAYS = {
    "run_in_threadpool": run_in_threadpool,
    "below shield": lambda work: asyncio.shield(run_in_threadpool(work)),
    "abandoned": lambda work: run_sync(work, abandon_on_cancel=True),
    "sync_to_async": lambda work: sync_to_async(work)(),
    "in any thread": lambda work: sync_to_async(work, thread_sensitive=False)(),
}


class ThreadPools(unittest.IsolatedAsyncioTestCase):
    async def test_the_lock_is_kept_until_the_thread_ends(self):
        node = self.enterContext(FakeNode())
        for name, way in WAYS.items():
            with self.subTest(name):
                await self.cancel_in(node, name, way)

    async def cancel_in(self, node, name, way):
        client, begun, may_end = node.async_client(), threading.Event(), threading.Event()

        async def block():
            async with client.lock(name):
                self.assertEqual(await way(lambda: 7), 7)
                with self.assertRaises(ZeroDivisionError):
                    await way(lambda: 1 / 0)
                await way(lambda: begun.set() or may_end.wait())

        try:
            task = asyncio.create_task(block())
            self.assertTrue(await asyncio.to_thread(begun.wait, 120))
            task.cancel()
            await asyncio.wait([task], timeout=0.5)  # AnyIO may itself wait for the thread.
            self.assertIsNotNone(node.get(name).holder)
        finally:
            may_end.set()
        await asyncio.wait([task])
        await (await client.acquire(name, wait=120)).release()
