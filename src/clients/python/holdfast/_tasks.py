"""The scope of a call from an asyncio task. A task waits in its event loop, without a thread.

Only a request that is on a connection takes a thread, and the lanes bound the number of those.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextlib import suppress
from contextvars import Context
from typing import Any, TypeVar
from weakref import WeakKeyDictionary

from ._config import log
from ._scope import Job, Scope, current_task
from ._threads import Callback, Signal, listening, start_or_run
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


_calls: dict[Coroutine[Any, Any, Any], asyncio.AbstractEventLoop] = {}
"""The calls that tasks are in, with their event loops."""


def _review_loops() -> None:
    """End the calls whose loop was closed. Their tasks never run again, and are not cancelled."""
    calls = _calls.copy()
    for loop in set(calls.values()):
        inbox = _inboxes.get(loop)
        if loop.is_closed():
            log.warning("an event loop was closed during a call, so the call is cancelled")
            for call in [each for each in calls if calls[each] is loop]:
                # This unwinds only the client's own coroutines, as a cancellation would.
                if _calls.pop(call, None):
                    call.close()
        elif inbox and inbox.callbacks and loop.is_running():
            # An exception from a signal handler may have ended the last drain.
            with suppress(RuntimeError):
                loop.call_soon_threadsafe(inbox.drain)


class TaskScope(Scope):
    def __init__(self, parent: Scope, workers: Workers) -> None:
        super().__init__(parent)
        self._workers = workers

    def outlasting(self, deadline: float) -> Scope:
        scope = TaskScope(Scope(self.process), self._workers)
        scope.deadline, scope.is_background = deadline, True
        return scope

    def blocks_a_loop(self) -> bool:
        return False

    async def call(self, work: Coroutine[Any, Any, T]) -> T:
        """Await a coroutine that waits in this scope, and end it if the loop is closed first."""
        self.process.chores.add(_review_loops)
        try:
            if task := current_task():
                _calls[work] = task.get_loop()
            return await work
        finally:
            _calls.pop(work, None)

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

    start_or_run(run)  # Without a thread, blocking is better than keeping a lock.
    return Context().run(asyncio.wrap_future, future)  # It is no work of the caller's blocks.
