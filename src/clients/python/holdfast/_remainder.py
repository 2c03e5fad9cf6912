"""The work of a block that goes on after the block has ended, and so keeps its lock."""

import logging
from collections.abc import Collection
from typing import Any

from . import _clock, _offload
from ._mutex import Gate
from ._offload import Mark
from ._session import SessionHold

POLL_S = 0.01
QUIET_S = 2
"""After this time the client warns that the lock is still taken."""


def _goes_on(future: Any) -> bool:
    """Judge a future of either kind, or a task."""
    return not future.done() and not (hasattr(future, "get_loop") and future.get_loop().is_closed())


class Remainder:
    """The threads that were started between two marks, and the futures that the work returned."""

    def __init__(self, first: Mark, last: Mark, futures: Collection[Any]) -> None:
        self._first, self._last, self._futures = first, last, list(futures)
        self._tasks: set[Any] = set()
        """The shielded tasks that were seen with a thread. Each may start another."""
        self._has_threads()

    def _has_threads(self) -> bool:
        offloads = _offload.between(self._first, self._last)
        self._tasks.update(each.task for each in offloads if not each.waiter.cancelled())
        self._tasks -= {each.line.task() for each in (self._first, self._last) if each.line}
        return bool(offloads)

    def wait(self, hold: SessionHold) -> None:
        """A task counts for one TTL, because it may be a service that never ends."""
        session, began, has_warned = hold.session, _clock.now(), False
        while not session.scope.process.is_inherited():
            waited = _clock.now() - began
            tasks = self._tasks if waited < hold.grant["ttl_ms"] / 1000 else ()
            # Threads come last, since a task may start one just before it ends.
            is_awaited = any(map(_goes_on, [*self._futures, *tasks]))
            if not self._has_threads() and not is_awaited:
                return
            if waited > QUIET_S and not has_warned and hold.state() == "held":
                has_warned = True
                text = "%s stays held until a thread or future that its block has left behind ends"
                session.transport.log.write(logging.WARNING, text, repr(hold.name))
            Gate().wait(POLL_S)


def remainder_of(
    first: Mark, error: BaseException | None, futures: Collection[Any]
) -> Remainder | None:
    """Return what a block leaves behind if it ends now.

    A block that returns has left on purpose the threads that it has never given up waiting for.
    """
    last = _offload.watch()
    if not (first.line or last.line or futures):
        return None
    offloads = _offload.between(first, last)
    if not futures and not any(error is not None or each.waiter.cancelled() for each in offloads):
        return None
    return Remainder(first, last, futures)
