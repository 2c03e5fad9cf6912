"""The scope of a call from an asyncio task. A task waits in its event loop, without a thread.

Only a request that is on a connection takes a thread, and the lanes bound the number of those.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from typing import TypeVar
from weakref import WeakKeyDictionary

from ._lease import Hold
from ._scope import Job, Scope
from ._threads import Callback, Signal, listening, start_thread
from ._workers import Workers

T = TypeVar("T")


class _Inbox:
    """Callbacks for one event loop. Waking a loop gives the GIL away, so a batch wakes it once."""

    def __init__(self) -> None:
        self.callbacks: deque[Callback] = deque()
        self.is_announced = False

    def drain(self) -> None:
        self.is_announced = False
        while self.callbacks:
            asyncio.get_running_loop().call_soon(self.callbacks.popleft())


_inboxes: WeakKeyDictionary[asyncio.AbstractEventLoop, _Inbox] = WeakKeyDictionary()


def in_loop(loop: asyncio.AbstractEventLoop, callback: Callback) -> None:
    inbox = _inboxes.get(loop) or _inboxes.setdefault(loop, _Inbox())
    inbox.callbacks.append(callback)
    if not inbox.is_announced or loop.is_closed():
        try:
            inbox.is_announced = True
            loop.call_soon_threadsafe(inbox.drain)
        except RuntimeError:  # The loop is closed.
            inbox.callbacks.clear()
        except BaseException:
            inbox.is_announced = False
            raise


class TaskScope(Scope):
    def __init__(self, parent: Scope, workers: Workers) -> None:
        super().__init__(parent)
        self._workers = workers

    def blocks_a_loop(self) -> bool:
        return False

    async def run(self, work: Callable[[], T]) -> T:
        self.check()
        results: list[T] = []
        job = Job(lambda: results.append(work()))
        try:
            self._workers.submit(job)
        except RuntimeError:
            job()  # No thread can be started, and blocking is better than keeping a lock.
        try:
            await job.join(self)
        except BaseException:
            # This shuts the socket down, so nothing is sent after the task has gone on.
            self.cancel()
            raise
        if job.error:
            raise job.error
        return results[0]

    async def _pause(self, signals: list[Signal], seconds: Callable[[], float]) -> None:
        loop = asyncio.get_running_loop()
        woken = loop.create_future()

        def wake() -> None:
            if not woken.done():
                woken.set_result(None)

        with listening(lambda: in_loop(loop, wake), signals):
            if (left := seconds()) > 0:
                timer = loop.call_later(left, wake)
                try:
                    await woken
                finally:
                    timer.cancel()


def in_thread(work: Callable[[], T]) -> asyncio.Future[T]:
    """Start work that goes on even if the task that awaits it is cancelled."""
    future: Future[T] = Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(work())
        except BaseException as error:
            future.set_exception(error)

    try:
        start_thread(run)
    except RuntimeError:
        run()  # No thread can be started, and blocking is better than keeping a lock.
    return asyncio.wrap_future(future)


@contextmanager
def cancelling_on_loss(hold: Hold) -> Iterator[None]:
    """Cancel the task if the lease is lost, and raise `LeaseLost` in place of that cancellation."""
    loop, task = asyncio.get_running_loop(), asyncio.current_task()
    assert task is not None
    earlier, is_inside, is_cancelled = task.cancelling(), True, False

    def cancel() -> None:
        nonlocal is_cancelled
        is_cancelled = is_inside and task.cancel()

    forget = hold.when_lost(lambda: in_loop(loop, cancel))
    try:
        yield
    except BaseException as error:
        is_only_cause = is_cancelled and task.uncancel() <= earlier
        if is_only_cause and isinstance(error, asyncio.CancelledError):
            raise hold.error() from error
        raise
    else:
        if is_cancelled:
            task.uncancel()
    finally:
        is_inside = False
        forget()
