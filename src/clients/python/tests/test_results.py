"""Work that a decorated function returns does not run without the lock."""

import asyncio
import io
import itertools
import threading
from collections import OrderedDict, defaultdict, namedtuple
from concurrent.futures import Future

from fake_node import RivalTest, wait_for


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
        ):
            self.assertRaises(TypeError, locked, pack(rows()))
            locked(pack(future := Future()))
            self.assertFalse(self.is_free())
            future.set_result(1)
            wait_for(self.is_free)
