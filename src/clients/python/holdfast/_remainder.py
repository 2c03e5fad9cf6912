"""The work of a block that goes on after the block has ended, and so keeps its lock."""

from __future__ import annotations

import logging
import threading
import weakref
from collections import deque
from collections.abc import Collection
from contextlib import suppress
from functools import partial
from itertools import product
from typing import Any

from . import _clock, _offload
from ._claims import Claims
from ._errors import Json, LockBusy, WaitTimeout
from ._mutex import Gate, exclusive
from ._offload import Mark
from ._scope import Job, Scope
from ._session import SessionHold
from ._threads import start_thread

SWEEP_S = 0.25
"""No callback reports a closed event loop or the end of a TTL, so the client looks this often."""
QUIET_S = 2
"""After this time the client warns that the lock is still taken."""


def _goes_on(future: Any) -> bool:
    """Judge a future of either kind, or a task."""
    return not future.done() and not (hasattr(future, "get_loop") and future.get_loop().is_closed())


class Remainder:
    """The threads that were started between two marks, and the futures that the work returned."""

    exit: Job
    """The job that gives up this work's share of the lease."""

    def __init__(
        self, hold: SessionHold, first: Mark, last: Mark, futures: Collection[Any]
    ) -> None:
        self.hold, self.began = hold, _clock.now()
        self.keys: list[object] = [(name, hold.grant["mode"]) for name in hold.claim.names]
        if "owner" in hold.asked:
            self.keys.append(hold.asked["owner"])
        self.awaited: Any = None
        """The future whose end this remainder is waiting for, through a callback."""
        self.is_over = self.has_warned = False
        self._first, self._last, self._futures = first, last, list(futures)
        self._ended = 0
        """The futures before this index have ended."""
        self._tasks: set[Any] = set()
        """The shielded tasks that were seen with a thread. Each may start another."""
        self._final_threads: list[Any] | None = None
        """The threads that were running once the TTL had passed and the futures had ended."""
        self._threads()

    def _threads(self) -> list[Any]:
        offloads = _offload.between(self._first, self._last)
        own = {each.line.task() for each in (self._first, self._last) if each.line}
        self._tasks.update({each.task for each in offloads if not each.waiter.cancelled()} - own)
        return [each.call for each in offloads]

    def running(self) -> Any:
        """Return a future, task or thread's call that keeps the lock, or None. Any thread may ask.

        A task and its new threads count for one TTL, because it may be a service that never ends.
        """
        for at in range(self._ended, len(self._futures)):
            if _goes_on(self._futures[at]):
                return self._futures[at]
            self._ended = at + 1
        if _clock.now() - self.began >= self.hold.grant["ttl_ms"] / 1000:
            if self._final_threads is None:
                self._final_threads = self._threads()
            return next(filter(_goes_on, self._final_threads), None)
        task = next(filter(_goes_on, self._tasks.copy()), None)
        # Threads come last, since a task may start one just before it ends.
        return next(iter(self._threads()), task)


class Remainders:
    """The remainders of one client. One thread watches them, and runs only while there are any."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.by_key: dict[object, dict[Remainder, None]] = {}
        """A key is a lock's name with its mode, or an owner."""
        self._due: deque[weakref.ref[Remainder]] = deque()
        self._gate, self._has_thread = Gate(), False

    @exclusive
    def add(self, remainder: Remainder) -> None:
        """Raise `RuntimeError` if no thread can watch it. An interrupted call can be repeated."""
        if not self._has_thread:
            start_thread(partial(self._watch, Scope(remainder.hold.session.scope.process)))
            self._has_thread = True
        for key in remainder.keys:
            self.by_key.setdefault(key, {})[remainder] = None
        self._wake(weakref.ref(remainder))

    @exclusive
    def _remove(self, remainder: Remainder) -> None:
        for key in remainder.keys:
            self.by_key.get(key, {}).pop(remainder, None)
            if not self.by_key.get(key, True):
                del self.by_key[key]
        if not self.by_key:
            self._gate.open()

    def _against(self, names: tuple[str, ...], body: Json) -> list[Remainder]:
        """Return the remainders that may block a request. Shared leases do not block a reader."""
        modes = ("exclusive", "semaphore") + ("shared",) * (body.get("mode") != "shared")
        return [each for key in product(names, modes) for each in list(self.by_key.get(key, ()))]

    async def let_ended_go(
        self, scope: Scope, names: tuple[str, ...], body: Json, until: float
    ) -> None:
        """Wait for the release of leases whose work has ended. Its callbacks may not have run."""
        for each in self._against(names, body):
            if each.is_over or each.running() is None:
                each.is_over = True
                self._wake(weakref.ref(each))
                await each.exit.join(scope, until)

    async def take_turn(self, scope: Scope, hold: SessionHold, body: Json, wait: float) -> None:
        """Keep a reentrant block out while the work of an earlier one goes on under `hold`."""
        until = _clock.now() + wait
        for each in self._against(hold.claim.names[:1], body):
            if each.hold is hold and not each.is_over and each.running() is not None:
                await each.exit.join(scope, until)
                if not each.is_over and each.running() is not None:
                    kind = WaitTimeout if wait else LockBusy
                    raise kind(f"the work of an earlier reentrant block of {hold.name!r} goes on")

    def _wake(self, remainder: weakref.ref[Remainder], _future: object = None) -> None:
        """This runs wherever a future ends, so it takes no lock."""
        self._due.append(remainder)
        self._gate.open()

    @exclusive
    def _is_needed(self) -> bool:
        self._has_thread = bool(self.by_key)
        return self._has_thread

    def _watch(self, scope: Scope) -> None:
        sweep_at = _clock.now() + SWEEP_S
        while not scope.is_cancelled and self._is_needed():
            if _clock.now() >= sweep_at:
                groups = self.by_key.copy().values()
                self._due.extend({weakref.ref(each) for group in groups for each in list(group)})
                sweep_at = _clock.now() + SWEEP_S
            with suppress(IndexError):
                while not scope.is_cancelled:
                    self._review(self._due.popleft()())
            self._gate.wait(min(SWEEP_S, sweep_at - _clock.now()))

    def _review(self, remainder: Remainder | None) -> None:
        if remainder is None:
            return
        hold, session = remainder.hold, remainder.hold.session
        if remainder.is_over or (future := remainder.running()) is None:
            leave = partial(remainder.exit, partial(self._remove, remainder))
            if session.has_ended() or not session.has_thread:
                leave()  # The session runs no chores, perhaps not even one that it was given.
            elif remainder.awaited is not remainder.exit:
                session.cleanup.later(leave)
            remainder.is_over, remainder.awaited = True, remainder.exit
            return
        if future is not remainder.awaited:
            remainder.awaited, wake = future, partial(self._wake, weakref.ref(remainder))
            if hasattr(future, "get_loop"):
                with suppress(RuntimeError):  # The loop was closed just now.
                    future.get_loop().call_soon_threadsafe(future.add_done_callback, wake)
            else:
                future.add_done_callback(wake)
        is_late = _clock.now() - remainder.began > QUIET_S
        if is_late and not remainder.has_warned and hold.state() == "held":
            remainder.has_warned = True
            text = "%s stays held until a thread or future that its block has left behind ends"
            session.transport.log.write(logging.WARNING, text, repr(hold.name))


REMAINDERS: weakref.WeakKeyDictionary[Claims, Remainders] = weakref.WeakKeyDictionary()
"""Each client's remainders. The key is its `Claims`, which a lease can reach."""


def remainder_of(
    hold: SessionHold, first: Mark, error: BaseException | None, futures: Collection[Any]
) -> Remainder | None:
    """Return what a block leaves behind if it ends now.

    A block that returns has left on purpose the threads that it has never given up waiting for.
    """
    if not futures and not _offload.may_have_offloads(first):
        return None
    last = _offload.watch()
    offloads = _offload.between(first, last)
    if not futures and not any(error is not None or each.waiter.cancelled() for each in offloads):
        return None
    return Remainder(hold, first, last, futures)
