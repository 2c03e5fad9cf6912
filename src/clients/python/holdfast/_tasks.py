"""The scope of a call from an asyncio task. A task waits in its event loop, without a thread.

Calls that overlap share batches. A request that goes alone takes a thread while it is on its
connection, and the lanes bound the number of those.
"""

import asyncio
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextvars import Context
from functools import partial
from typing import Any, TypeVar

from ._config import log
from ._loops import TaskSleeper, drain_again
from ._scope import Job, Scope
from ._threads import start_or_run
from ._workers import Workers

T = TypeVar("T")

_calls: dict[Coroutine[Any, Any, Any], asyncio.AbstractEventLoop] = {}
"""The calls that tasks are in, with their event loops."""


def _review_loops() -> None:
    """End the calls whose loop was closed. Their tasks never run again, and are not cancelled."""
    calls = _calls.copy()
    for loop in set(calls.values()):
        if loop.is_closed():
            # A hook or a log handler may block, and this thread must go on looking for a suspend.
            ended = [e for e in calls if calls[e] is loop and _calls.pop(e, None) is not None]
            start_or_run(partial(_cancel_all, ended))
        else:
            drain_again(loop)


def _cancel_all(calls: list[Coroutine[Any, Any, Any]]) -> None:
    log.warning("an event loop was closed during a call, so the call is cancelled")
    for call in calls:
        call.close()  # This unwinds only the client's own coroutines, as a cancellation would.


class TaskScope(Scope):
    is_blocking = False
    _loop: asyncio.AbstractEventLoop | None = None

    def __init__(self, parent: Scope, workers: Workers) -> None:
        Scope.__init__(self, parent)
        self._workers = workers

    def outlasting(self, deadline: float) -> Scope:
        scope = TaskScope(Scope(self.process), self._workers)
        scope.deadline, scope.is_background = deadline, True
        return scope

    def _sleeper(self) -> TaskSleeper:
        return TaskSleeper(self._loop)

    def blocks_a_loop(self) -> bool:
        return False

    async def call(self, work: Coroutine[Any, Any, T]) -> T:
        """Await a coroutine that waits in this scope, and end it if the loop is closed first."""
        self.process.chores.add(_review_loops)
        try:
            if loop := asyncio._get_running_loop():
                _calls[work] = self._loop = loop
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
