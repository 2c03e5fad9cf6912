"""How a call waits, and how another thread interrupts it.

The client's logic is written once, as coroutines that wait only through their scope. A plain
`Scope` blocks its thread, so such a coroutine never suspends, and `block` runs it without an event
loop. The scope of an asyncio task is in _tasks.py.
"""

import math
import sys
import threading
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Protocol, TypeVar

from . import _clock
from ._errors import ClientClosed
from ._mutex import Gate
from ._process import Process
from ._threads import Callback, Signal, forget, listen

T = TypeVar("T")

PAUSE_MAX_S = 60
UNWATCHED_PAUSE_S = 1


def block(call: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine whose scope blocks."""
    try:
        call.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("a blocking call was suspended")


def current_task() -> Any:
    """Return the running asyncio task or None, without importing asyncio."""
    asyncio = sys.modules.get("asyncio")
    try:
        loop = asyncio and asyncio._get_running_loop()
        return asyncio.current_task(loop) if asyncio and loop else None
    except AttributeError:  # Another thread is importing it.
        return None


class _Cancel(Signal):
    is_set = False


class Sleeper(Protocol):
    def open(self) -> None:
        """End the present sleep, or else the next one. Any thread may call this."""

    def sleep(self, seconds: float) -> Awaitable[object] | None:
        """A thread sleeps inside this, and a task by awaiting the result. It may wake early."""

    def end_sleep(self) -> None:
        """A task calls this after each such await."""


class _ThreadSleeper(Gate):
    sleep = Gate.wait

    def end_sleep(self) -> None:
        pass


class Scope:
    """Cancelling a scope ends the calls in it and in the scopes below it with `ClientClosed`."""

    is_background = False
    is_blocking = True

    def __init__(self, parent: "Scope | Process", deadline: float = math.inf) -> None:
        self.deadline, self._parent = deadline, parent
        self.process: Process
        self.signals: list[_Cancel]
        """One of these is notified when the scope is cancelled."""
        if isinstance(parent, Scope):
            self.process, self.signals = parent.process, [_Cancel(), *parent.signals]
        else:
            self.process, self.signals = parent, [_Cancel()]

    @property
    def is_cancelled(self) -> bool:
        for each in self.signals:
            if each.is_set:
                return True
        return self.process.is_inherited()

    def check(self) -> None:
        if self.is_cancelled:
            inherited = "the call belongs to the parent process"
            raise ClientClosed(inherited if self.process.is_inherited() else "the client is closed")

    def cancel(self) -> None:
        self.signals[0].is_set = True
        if not self.process.is_inherited():
            self.signals[0].notify()

    def outlasting(self, deadline: float) -> "Scope":
        """Return a background scope that waits as this one does, and that no close cancels."""
        return BackgroundScope(self.process, deadline)

    def _sleeper(self) -> Sleeper:
        return _ThreadSleeper()

    def blocks_a_loop(self) -> bool:
        return current_task() is not None

    async def run(self, work: Callable[[], T]) -> T:
        """Do work that blocks, and that ends soon after the scope is cancelled."""
        return work()

    async def wait(self, signal: Signal, is_done: Callable[[], object], until: float) -> bool:
        """Wait until `is_done`, and return False if the time comes first."""
        if is_done():
            return True
        sleeper, signals = self._sleeper(), (signal, self.process.surprise, *self.signals)
        wake = sleeper.open
        try:
            try:
                listen(wake, signals)  # This comes before each look, so that no signal is missed.
                while not is_done():
                    self.check()
                    if (left := until - _clock.now()) <= 0:
                        return False
                    most = PAUSE_MAX_S if self.process.watch() else UNWATCHED_PAUSE_S
                    if (woken := sleeper.sleep(left if left < most else most)) is not None:
                        try:
                            await woken
                        finally:
                            sleeper.end_sleep()
                return True
            finally:
                forget(wake, signals)
        except BaseException:
            forget(wake, signals)  # A signal handler may have raised inside the `finally`.
            raise

    async def sleep_until(self, moment: float) -> None:
        await self.wait(Signal(), lambda: False, moment)


class BackgroundScope(Scope):
    """Its requests wait only briefly for credentials. Scopes below it do not inherit that."""

    is_background = True


class Job:
    """Work in a thread of its own, for which any number of calls wait. None of them can stop it."""

    def __init__(self, work: Callback) -> None:
        self.is_done = False
        self.error: BaseException | None = None
        self._work, self.signal = work, Signal()
        self._begun = threading.Lock()

    def __call__(self, before_notice: Callback = lambda: None) -> None:
        """Only the first call does the work, so a start that was interrupted can be repeated."""
        if not self._begun.acquire(blocking=False):
            return
        try:
            self._work()
        except BaseException as error:
            self.error = error
        before_notice()
        self.is_done = True
        self.signal.notify()

    async def join(self, scope: Scope, until: float = math.inf) -> None:
        await scope.wait(self.signal, lambda: self.is_done, until)
