"""Work that a decorated function returns does not run without the lock."""

import asyncio
import io
import itertools
import threading
from collections import OrderedDict, defaultdict, namedtuple
from concurrent.futures import Future
from unittest import mock

from fake_node import RivalTest, wait_for

import holdfast


class Rows:
    def __init__(self, rows):
        self.rows = rows

    def __iter__(self):
        return self

    def __next__(self):
        return next(self.rows)


def rows():
    yield 1


async def async_rows():
    yield 1


class Results(RivalTest):
    def callers(self):
        """Return functions that run `make` under the lock, and return its result."""

        def in_task(make):
            async def body():
                return make()

            return asyncio.run(self.tasks.locked("a")(body)())

        return [
            lambda make: self.client.locked("a")(make)(),
            lambda make: self.client.lead("a", "me", lambda _: make()),
            in_task,
        ]

    def test_work_that_has_not_begun_is_refused(self):
        for make in (
            lambda: (row for row in [1]),
            lambda: rows(),
            lambda: async_rows(),
            lambda: asyncio.sleep(0),
            lambda: map(print, [1]),
            lambda: enumerate(zip([1], rows(), strict=True)),
            lambda: itertools.chain([1], rows()),
            lambda: Rows(rows()),
            lambda: (1, rows()),
        ):
            for call in self.callers():
                self.assertRaisesRegex(TypeError, "after its lock is released", call, make)
        self.assertTrue(self.is_free())

    def test_finished_work_is_returned(self):
        (done := Future()).set_result(1)
        list(spent := rows())
        for result in (done, spent, [1], {"a": 1}, enumerate([1]), Rows(iter([1])), io.StringIO()):
            for call in self.callers():
                self.assertIs(call(lambda result=result: result), result)
                self.assertTrue(self.is_free())

    def test_an_unfinished_future_keeps_the_lock_until_it_ends(self):
        for call in self.callers():
            for pack in (lambda each: each, lambda each: [each]):
                future = Future()
                call(lambda future=future, pack=pack: pack(future))
                self.assertFalse(self.is_free())
                future.set_result(1)
                wait_for(self.is_free)

    def test_a_returned_task_keeps_it_and_so_does_its_thread_after_a_cancellation(self):
        begun, may_end = threading.Event(), threading.Event()

        @self.client.locked("a")
        def start():
            return asyncio.create_task(asyncio.to_thread(lambda: begun.set() or may_end.wait()))

        async def main():
            task = start()
            await asyncio.to_thread(begun.wait)
            task.cancel()
            await asyncio.sleep(0.05)
            is_free = self.is_free()
            may_end.set()
            self.assertFalse(is_free)

        asyncio.run(main())
        wait_for(self.is_free)

    def test_work_in_a_subclass_of_a_collection_is_seen(self):
        locked = self.client.locked("a")(lambda result: result)
        for pack in (
            namedtuple("Job", "work"),
            lambda each: OrderedDict(work=each),
            lambda each: defaultdict(list, work=each),
            lambda each: {each: "item"},
        ):
            self.assertRaises(TypeError, locked, pack(rows()))
            locked(pack(future := Future()))
            self.assertFalse(self.is_free())
            future.set_result(1)
            wait_for(self.is_free)

    def test_futures_that_keep_locks_take_no_thread_each(self):
        futures = [Future() for _ in range(60)]
        start = self.client.locked("job/{at}")(lambda at: futures[at])
        before = threading.active_count()
        for at in range(len(futures)):
            start(at)
        added = threading.active_count() - before
        for future in futures:
            future.set_result(1)
        self.assertLess(added, len(futures) / 2)
        for at in range(len(futures)):
            wait_for(lambda at=at: self.is_free(f"job/{at}"))

    def test_the_end_of_a_future_frees_its_lock_without_a_timer(self):
        self.enterContext(mock.patch("holdfast._remainder.SWEEP_S", 600, create=True))
        start = self.client.locked("a")(lambda future: future)

        async def main():
            for future in (Future(), asyncio.Future()):
                start(future)
                self.assertFalse(await asyncio.to_thread(self.is_free))
                future.set_result(1)
                await asyncio.to_thread(wait_for, self.is_free)

        asyncio.run(main())

    def test_a_lease_whose_future_has_ended_does_not_refuse_the_next_call(self):
        start = self.client.locked("a", skip_if_busy=True)(Future)
        for _ in range(10):
            future = start()
            self.assertIsNotNone(future)
            self.assertIsNone(start())
            future.set_result(1)

    def test_a_reentrant_call_waits_for_the_future_of_an_earlier_one(self):
        def start(**options):
            return self.client.locked("a", reentrant=True, **options)(Future)()

        with self.client.lock("a"):
            first = start()
            self.assertIsNone(start(skip_if_busy=True))
            self.assertRaises(holdfast.WaitTimeout, start, wait=0.01)
            threading.Timer(0.05, first.set_result, [1]).start()
            second = start(wait=None)
            self.assertTrue(first.done())
            second.set_result(1)
            start(wait=0).set_result(1)
        wait_for(self.is_free)

    def test_a_reentrant_call_of_a_task_waits_without_blocking_its_loop(self):
        @self.tasks.locked("a", reentrant=True, wait=None)
        async def start():
            return asyncio.create_task(asyncio.sleep(0.05))

        async def main():
            async with self.tasks.lock("a"):
                first, second = await start(), await start()
                self.assertTrue(first.done())
                await second

        asyncio.run(main())

    def test_an_owner_waits_for_its_lease_that_a_future_keeps(self):
        def start(wait):
            return self.client.locked("a", owner="me", wait=wait)(Future)()

        first = start(None)
        self.assertRaises(holdfast.WaitTimeout, start, 0.01)
        threading.Timer(0.05, first.set_result, [1]).start()
        second = start(None)
        (hold,) = self.client._core.closing._held()
        self.assertEqual(hold.asked["owner"], "me")
        second.set_result(1)

    def test_an_owner_waits_for_its_lost_lease_to_run_out(self):
        async def main():
            with self.assertRaises(holdfast.LeaseLost):
                async with self.tasks.lock("a", owner="me") as lease:
                    lease._hold.lose("it was not renewed in time")
                    await asyncio.sleep(600)
            with self.assertRaises(holdfast.WaitTimeout):
                await self.tasks.acquire("a", owner="me", wait=0.01)
            lease._hold.session.expiring[lease._hold] = 0
            async with self.tasks.lock("a", owner="me", wait=None):
                with self.assertRaisesRegex(holdfast.BadRequest, "deadlocks"):
                    await self.tasks.acquire("a", owner="me", wait=60)

        asyncio.run(main())
