"""An exception from a signal handler, at each point at which it could leave something behind."""

import _thread
import asyncio
import gc
import itertools
import sys
import threading
from contextlib import ExitStack, contextmanager, suppress
from unittest import mock

from fake_node import NodeTest, wait_for

import holdfast
import holdfast.aio
from holdfast._block_index import entries
from holdfast._blocks import begun
from holdfast._process import Process
from holdfast._scope import Scope, block

MUTEXES = (_thread.LockType, _thread.RLock)


class TimeLimit(Exception):
    pass


@contextmanager
def interrupted(is_point, number):
    """Raise at this thread's point of that number. The list that this yields then has an item."""
    points, raised = itertools.count(), []

    def profile(frame, event, function):
        if is_point(frame, event, function) and next(points) == number:
            raised.append(number)
            raise TimeLimit

    with suppress(TimeLimit):
        try:
            sys.setprofile(profile)
            yield raised
        finally:
            sys.setprofile(None)


def has_taken_a_mutex(frame, event, function):
    is_taking = event == "c_return" and function.__name__ in ("acquire", "__enter__")
    return is_taking and isinstance(function.__self__, MUTEXES)


class GappedLock:
    """An `RLock` that a signal can interrupt after `with` has taken it, as in Python 3.14."""

    def __init__(self):
        self._lock = _thread.RLock()

    def __getattr__(self, name):
        return getattr(self._lock, name)

    def __enter__(self):
        self._lock.acquire()

    def __exit__(self, *exception):
        self._lock.release()


class Signals(NodeTest):
    def in_another_thread(self, work):
        results = []
        threading.Thread(target=lambda: results.append(work()), daemon=True).start()
        wait_for(lambda: results)
        return results[0]

    def test_an_interrupted_call_keeps_no_mutex(self):
        locks = []

        def new_lock():
            locks.append(lock := GappedLock())
            return lock

        def work():
            with client.lock("a") as lease, client.lock("a", reentrant=True):
                lease.lost.wait(0.000_001)
            client.get("a")
            client.close()

        self.enterContext(mock.patch("threading.RLock", new_lock))
        before = set(entries(begun()))
        for number in itertools.count():
            client = holdfast.Client(self.node.url, timeout=600)
            with interrupted(has_taken_a_mutex, number) as raised:
                work()
            self.assertEqual([each for each in locks if each._is_owned()], [], number)
            self.in_another_thread(client.close)
            added = set(entries(begun())) - before
            self.assertEqual([each for _, each in added if each.is_open()], [], number)
            if not raised:
                break
        self.assertGreater(number, 20)

    def test_an_interrupted_wait_for_a_loss_does_not_block_its_notice(self):
        for number in itertools.count():
            lease = self.client.acquire("a")
            with interrupted(has_taken_a_mutex, number) as raised:
                lease.lost.wait(0.000_001)
            self.in_another_thread(lambda lease=lease: lease._hold.lose("it was taken away"))
            self.assertTrue(lease.lost.wait())
            if not raised:
                break
        self.assertGreater(number, 0)

    def test_the_main_thread_stays_out_of_the_start_of_a_thread(self):
        def is_in_start(frame, event, function):
            return frame.f_code is threading.Thread.start.__code__

        with interrupted(is_in_start, 0) as raised:
            self.client.acquire("a").release()
        self.assertEqual(raised, [])

    def test_a_loss_whose_notice_is_interrupted_is_still_announced_and_released(self):
        def is_announcing(frame, event, function):
            return event == "call" and frame.f_code.co_name == "on_lost"

        lease = self.client.acquire("a")
        with interrupted(is_announcing, 0) as raised:
            lease._hold.lose("it was taken away")
        self.assertEqual(raised, [0])
        wait_for(lambda: self.node.saw("DELETE /v1/leases/a"))

    def test_a_locked_function_whose_exit_is_skipped_gives_its_lock_up(self):
        def is_leaving(frame, event, function):
            return event == "call" and frame.f_code is ExitStack.__exit__.__code__

        def rows():
            yield

        for name, function in (("a", lambda: []), ("b", rows)):
            with interrupted(is_leaving, 0) as raised:
                list(self.client.locked(name)(function)())
            gc.collect()
            self.assertEqual(raised, [0])
            wait_for(lambda name=name: self.node.saw(f"DELETE /v1/leases/{name}"))

    def test_a_block_of_a_task_whose_exit_is_skipped_gives_its_lock_up(self):
        def is_leaving(frame, event, function):
            return event == "call" and frame.f_code is holdfast.aio.Lease.__aexit__.__code__

        tasks = holdfast.aio.Client._over(self.client)

        async def block():
            async with tasks.lock("a"):
                pass

        for name, work in (("a", block), ("b", tasks.locked("b")(lambda: None))):
            with interrupted(is_leaving, 0) as raised:
                asyncio.run(work())
            gc.collect()
            self.assertEqual(raised, [0])
            wait_for(lambda name=name: self.node.saw(f"DELETE /v1/leases/{name}"))

    def test_a_second_close_completes_one_that_was_interrupted(self):
        def is_sending(frame, event, function):
            return event == "call" and frame.f_code.co_name == "send"

        self.client.acquire("a")
        with interrupted(is_sending, 0):
            self.client.close(release_all=True)
        gc.collect()
        self.client.close(release_all=True)
        self.assertEqual(self.node.saw("DELETE /v1/sessions"), ["DELETE /v1/sessions/s1"])

    def test_an_interrupted_wait_leaves_no_listener_that_keeps_a_thread_alive(self):
        def is_in_client(frame, event, function):
            is_ours = frame.f_globals["__name__"].startswith("holdfast.")
            return is_ours and event in ("call", "c_return")

        for number in itertools.count():
            scope = Scope(Process(lambda: None))
            with interrupted(is_in_client, number) as raised:
                block(scope.sleep_until(0))
            gc.collect()
            self.assertFalse(scope.process.surprise.has_listeners(), number)
            if not raised:
                break
        self.assertGreater(number, 5)
