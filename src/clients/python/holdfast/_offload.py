"""Knows which threads an asyncio task and the tasks below it have started since a given moment.

Cancelling a task does not stop a thread that it awaits, and asyncio keeps no record of that thread.
So the first lease in a task wraps the two functions through which tasks reach threads. One is below
`wrap_future`, `run_in_executor` and `to_thread` in every event loop, and the other is AnyIO's.

Invariant: an offload that has not ended is in the line of the task that started it, and in the
line of each ancestor that a lease watches. Its serial there is that of the ancestor's last mark
before the branch.
"""

from __future__ import annotations

import importlib
import itertools
import sys
import weakref
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, NamedTuple

from ._scope import current_task


@dataclass(eq=False)
class Offload:
    """A call in a thread or in a pool's process."""

    call: Future[Any]
    waiter: Any
    """The asyncio future of its result, which is cancelled if its task gives up waiting."""
    task: Any


class Watcher:
    """The marks of leases refer to this, so it lives while any of them may read its line."""


class Line:
    """The offloads of one task and of the tasks below it."""

    def __init__(self, task: object, origin: Mark | None) -> None:
        self.task = weakref.ref(task)
        self.serials: dict[Offload, int] = {}
        self.watcher: Callable[[], Watcher | None] = lambda: None
        above = [each for each in origin.lines() if each[0].watcher()] if origin else []
        self.ancestors = [(weakref.ref(line), serial) for line, serial in above]
        """These are weak, so that a chain of tasks that start each other does not grow."""


class Mark(NamedTuple):
    """A moment in a task. The tasks that it starts inherit its last mark."""

    line: Line | None
    serial: int
    watcher: Watcher | None = None

    def lines(self) -> list[tuple[Line, int]]:
        if self.line is None:
            return []
        above = [(line, serial) for each, serial in self.line.ancestors if (line := each())]
        return [(self.line, self.serial), *above]


_last: ContextVar[Mark | None] = ContextVar("holdfast_mark", default=None)
_serials = itertools.count()
_wrapped: set[str] = set()


def mark() -> Mark:
    if (task := current_task()) is None:
        return Mark(None, next(_serials))
    for package, wrap in _WRAPS:
        if package not in _wrapped and package in sys.modules:
            _wrapped.add(package)
            wrap()
    last = _last.get()
    line = last.line if last and last.line and last.line.task() is task else Line(task, last)
    _last.set(now := Mark(line, next(_serials)))
    return now


def watch() -> Mark:
    """Return a mark whose line gets the offloads of the tasks below it while the mark is kept."""
    if (line := (now := mark()).line) is None:
        return now
    line.watcher = weakref.ref(watcher := line.watcher() or Watcher())
    return Mark(line, now.serial, watcher)


def may_have_offloads(first: Mark) -> bool:
    """Return False if `between` would find nothing from this mark up to a new one."""
    last = _last.get()
    return bool((first.line and first.line.serials) or (last and last.line and last.line.serials))


def between(first: Mark, last: Mark) -> list[Offload]:
    """Return the running offloads that stem from what the tasks of two marks did between them."""
    return [
        offload
        for line in {first.line, last.line}
        if line and line.serials
        for offload, serial in line.serials.copy().items()
        if first.serial <= serial < last.serial and not offload.call.done()
    ]


def _record(call: Future[Any], waiter: object) -> None:
    offload, lines = Offload(call, waiter, current_task()), mark().lines()
    for line, serial in lines:
        line.serials[offload] = serial
    # The call keeps its callbacks, so a strong reference would leave its result to the collector.
    recorded = weakref.ref(offload)

    def forget(_: object) -> None:
        if ended := recorded():
            for line, _serial in lines:
                line.serials.pop(ended, None)

    call.add_done_callback(forget)


def _wrap_asyncio() -> None:
    futures: Any = sys.modules["asyncio"].futures
    chain = futures._chain_future

    def chain_and_record(source: object, destination: object) -> None:
        chain(source, destination)
        if isinstance(source, Future) and futures.isfuture(destination):
            _record(source, destination)

    futures._chain_future = chain_and_record


def _wrap_anyio() -> None:
    async def run_and_record(function: Callable[..., Any], *more: Any, **options: Any) -> Any:
        def run(*arguments: object) -> object:
            if not call.set_running_or_notify_cancel():
                return None
            try:
                return function(*arguments)
            finally:
                call.set_result(None)

        call: Future[None] = Future()
        _record(call, waiter := sys.modules["asyncio"].get_running_loop().create_future())
        try:
            return await run_in_thread(run, *more, **options)
        finally:
            waiter.cancel()
            call.cancel()

    with suppress(ImportError, AttributeError):  # Locks must work with any version of AnyIO.
        module = importlib.import_module("anyio._backends._asyncio")
        backend: Any = getattr(module, "AsyncIOBackend", module)
        run_in_thread = backend.run_sync_in_worker_thread
        backend.run_sync_in_worker_thread = staticmethod(run_and_record)


_WRAPS = (("asyncio", _wrap_asyncio), ("anyio", _wrap_anyio))
