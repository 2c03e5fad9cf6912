"""A task that gives up waiting for a thread does not free the lock under that thread."""

import asyncio
import inspect
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from unittest import mock

from fake_node import RivalTest, wait_for

from holdfast import _offload


async def in_group(work):
    async with asyncio.TaskGroup() as group:
        group.create_task(asyncio.to_thread(work))


async def in_two_steps(work):
    await asyncio.to_thread(lambda: None)
    await asyncio.to_thread(work)


class Offloaded(RivalTest):
    def setUp(self):
        super().setUp()
        self.pool = self.enterContext(ThreadPoolExecutor(2))
        self.begun, self.may_end = threading.Event(), threading.Event()
        self.addCleanup(self.may_end.set)

    def work(self):
        self.begun.set()
        self.may_end.wait()

    async def until_begun(self):
        while not self.begun.is_set():
            await asyncio.sleep(0.001)

    async def cancel(self, holder):
        task = asyncio.ensure_future(holder)
        await self.until_begun()
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task

    async def time_out(self, waiting):
        task = asyncio.ensure_future(waiting)
        await self.until_begun()
        await asyncio.wait_for(task, 0)

    def assert_kept_until_the_thread_ends(self, holder):
        async def main():
            try:
                await holder()
                self.assertFalse(self.is_free())
            finally:
                self.may_end.set()
            await asyncio.to_thread(wait_for, self.is_free)

        self.begun.clear()
        self.may_end.clear()
        asyncio.run(main())

    def ways(self):
        """Return the ways to await `work` in a thread."""
        return {
            "to_thread": asyncio.to_thread,
            "executor": lambda work: asyncio.get_running_loop().run_in_executor(None, work),
            "wrap_future": lambda work: asyncio.wrap_future(self.pool.submit(work)),
            "gather": lambda work: asyncio.gather(asyncio.sleep(600), asyncio.to_thread(work)),
            "wait_for": lambda work: asyncio.wait_for(asyncio.to_thread(work), 600),
            "shield": lambda work: asyncio.shield(in_two_steps(work)),
            "group": in_group,
        }

    def test_each_way_to_await_a_thread(self):
        async def block(way):
            async with self.tasks.lock("a"):
                await way(self.work)

        for name, way in self.ways().items():
            with self.subTest(name):
                self.assert_kept_until_the_thread_ends(lambda way=way: self.cancel(block(way)))

    def test_each_way_to_hold_a_lock(self):
        async def body(_=None):
            await asyncio.to_thread(self.work)

        async def plain(acquire=self.tasks.acquire):
            lease = await acquire("a")
            try:
                await body()
            finally:
                await lease.release()

        async def blocking():
            with self.client.lock("a"):
                await body()

        holders = [plain, blocking, self.tasks.locked("a")(body), self.client.lock("a")(body)]
        holders += [partial(plain, lambda name: asyncio.create_task(self.tasks.acquire(name)))]
        for at, holder in enumerate([*holders, partial(self.tasks.lead, "a", "me", body)]):
            with self.subTest(at):
                self.assert_kept_until_the_thread_ends(lambda each=holder: self.cancel(each()))

    def test_a_timeout_inside_the_block_whether_or_not_it_ends_the_block(self):
        async def block(caught):
            with suppress(TimeoutError):
                async with self.tasks.lock("a"):
                    with suppress(*caught):
                        await self.time_out(asyncio.to_thread(self.work))

        for caught in ([], [TimeoutError]):
            self.assert_kept_until_the_thread_ends(partial(block, caught))

    def test_the_failure_of_another_branch(self):
        async def fail():
            await self.until_begun()
            raise KeyError

        async def block():
            with self.assertRaises(KeyError):
                async with self.tasks.lock("a"):
                    await asyncio.gather(asyncio.to_thread(self.work), fail())

        self.assert_kept_until_the_thread_ends(block)

    def test_a_close_leaves_the_lock_to_the_thread(self):
        async def block():
            async with self.tasks.lock("a"):
                await asyncio.to_thread(self.work)

        async def holder():
            await self.cancel(block())
            await self.tasks.close(release_all=True)

        self.assert_kept_until_the_thread_ends(holder)

    def test_a_shielded_task_keeps_the_lock_between_two_of_its_threads(self):
        async def steps():
            await asyncio.to_thread(first_may_end.wait)
            await asyncio.sleep(0.05)
            await asyncio.to_thread(self.work)

        async def holder():
            with suppress(TimeoutError):
                async with self.tasks.lock("a"), asyncio.timeout(0):
                    await asyncio.shield(steps())
            first_may_end.set()
            await self.until_begun()

        first_may_end = threading.Event()
        self.assert_kept_until_the_thread_ends(holder)

    def test_a_cancellation_with_no_thread_of_the_block_at_work_releases_at_once(self):
        async def main():
            async with self.tasks.lock("a"):
                earlier = asyncio.create_task(in_two_steps(self.work))
            async with self.tasks.watch("b") as events:
                with suppress(TimeoutError):
                    async with self.tasks.lock("a"):
                        await asyncio.to_thread(lambda: None)
                        await self.time_out(anext(events))
                is_free = self.is_free()
            self.may_end.set()
            await earlier
            self.assertTrue(is_free)

        asyncio.run(main())

    def test_a_block_that_returns_does_not_wait_for_work_that_it_has_only_started(self):
        async def main():
            async with self.tasks.lock("a"):
                started = asyncio.get_running_loop().run_in_executor(None, self.work)
                await self.until_begun()
            is_free = self.is_free()
            self.may_end.set()
            await started
            self.assertTrue(is_free)

        asyncio.run(main())

    def test_a_task_of_a_chain_does_not_record_its_threads_for_all_earlier_ones(self):
        async def page(left, locks):
            if locks:
                async with self.tasks.lock("a"):
                    pass
            await asyncio.to_thread(int)
            if left:
                return await asyncio.create_task(page(left - 1, locks))
            return len(_offload.mark().lines())

        async def main(locks):
            async with self.tasks.lock("outer"):
                return await asyncio.create_task(page(20, locks))

        for locks in (False, True):
            self.assertEqual(asyncio.run(main(locks)), 2)

    def test_a_lease_that_a_child_task_has_acquired_covers_the_threads_of_its_caller(self):
        async def holder(acquire):
            (lease,) = await asyncio.gather(acquire())
            with suppress(TimeoutError):
                try:
                    await self.time_out(asyncio.to_thread(self.work))
                finally:
                    await lease.release()

        for acquire in (
            partial(self.tasks.acquire, "a"),
            partial(self.tasks.try_acquire, "a"),
            partial(self.tasks.elect, "a", "me"),
            lambda: self.tasks.resume(self.client.acquire("a", detachable=True).detach()),
        ):
            self.assert_kept_until_the_thread_ends(partial(holder, acquire))

    def test_the_calls_that_acquire_are_coroutine_functions(self):
        for client in (self.tasks, type(self.tasks)):
            double = mock.create_autospec(client)
            for name in ("acquire", "try_acquire", "elect", "resume"):
                self.assertTrue(inspect.iscoroutinefunction(getattr(client, name)))
                self.assertIsInstance(getattr(double, name), mock.AsyncMock)
                self.assertRaises(TypeError, getattr(double, name))
            asyncio.run(double.acquire("a"))
            double.acquire.assert_awaited_once_with(name="a")
        with mock.patch("holdfast.aio.Namespace.acquire", autospec=True) as acquire:
            asyncio.run(self.tasks.acquire("a"))
            acquire.assert_awaited_once_with(self.tasks, "a")
        self.assertEqual(next(iter(inspect.signature(self.tasks.acquire).parameters)), "name")
        self.assertEqual(self.tasks.acquire, self.tasks.acquire)

    def test_after_one_ttl_only_the_threads_that_are_running_keep_the_lock(self):
        async def poll(call, turn):
            await turn.wait()
            await asyncio.wrap_future(call)

        async def main():
            turns = [asyncio.Event(), asyncio.Event()]
            turns[0].set()
            with suppress(KeyError):
                async with self.tasks.lock("a") as lease:
                    pollers = asyncio.gather(*map(poll, calls, turns))
                    await asyncio.sleep(0)
                    raise KeyError
            (remainder,) = self.client._core.remainders.by_key["a", "exclusive"]
            remainder.began -= lease._hold.grant["ttl_ms"] / 1000
            self.assertIs(remainder.running(), calls[0])
            self.assertFalse(self.is_free())
            turns[1].set()
            await asyncio.sleep(0)
            calls[0].set_result(None)
            self.assertIsNone(remainder.running())
            await asyncio.to_thread(wait_for, self.is_free)
            calls[1].set_result(None)
            await pollers

        calls = [Future(), Future()]
        asyncio.run(main())
