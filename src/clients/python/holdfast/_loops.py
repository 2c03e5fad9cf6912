"""Wakes tasks and runs callbacks in their event loops, from any thread."""

from __future__ import annotations

import asyncio
import math
from collections import deque
from contextlib import suppress
from contextvars import Context
from weakref import WeakKeyDictionary

from ._threads import Callback

FAR_S = 2
"""Sleeps of this length end on a whole second, so that they can share a timer."""


class _Inbox:
    """What one event loop has to do. Waking a loop gives the GIL away, so a batch wakes it once."""

    def __init__(self) -> None:
        self.callbacks: deque[Callback] = deque()
        self.sleepers: deque[TaskSleeper] = deque()
        self.alarms: dict[float, _Alarm] = {}
        self.is_announced = False

    def announce(self, loop: asyncio.AbstractEventLoop) -> None:
        if not self.is_announced or loop.is_closed():
            try:
                self.is_announced = True
                loop.call_soon_threadsafe(self.drain)
            except RuntimeError:  # The loop is closed.
                self.callbacks.clear()
                self.sleepers.clear()
            except BaseException:
                self.is_announced = False
                raise

    def drain(self) -> None:
        self.is_announced = False
        while self.callbacks:
            asyncio.get_running_loop().call_soon(self.callbacks.popleft())
        while self.sleepers:
            self.sleepers[0].wake()  # If a signal handler raises here, the next drain repeats it.
            self.sleepers.popleft()


_inboxes: WeakKeyDictionary[asyncio.AbstractEventLoop, _Inbox] = WeakKeyDictionary()


def _inbox_of(loop: asyncio.AbstractEventLoop) -> _Inbox:
    return _inboxes.get(loop) or _inboxes.setdefault(loop, _Inbox())


def in_loop(loop: asyncio.AbstractEventLoop, callback: Callback) -> None:
    inbox = _inbox_of(loop)
    inbox.callbacks.append(callback)
    inbox.announce(loop)


def drain_again(loop: asyncio.AbstractEventLoop) -> None:
    """An exception from a signal handler may have ended the last drain."""
    inbox = _inboxes.get(loop)
    if inbox and (inbox.callbacks or inbox.sleepers) and loop.is_running():
        with suppress(RuntimeError):
            loop.call_soon_threadsafe(inbox.drain)


class _Alarm:
    """The timer of the sleeps that end at one time of their loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop, inbox: _Inbox, when: float) -> None:
        self.sleepers: dict[TaskSleeper, None] = {}
        self._inbox, self._when = inbox, when
        self._timer = loop.call_at(when, self._ring, context=Context())
        inbox.alarms[when] = self

    def _ring(self) -> None:
        self._inbox.sleepers.extend(self.sleepers)
        self.end()
        self._inbox.drain()

    def end(self) -> None:
        if self._inbox.alarms.get(self._when) is self:
            del self._inbox.alarms[self._when]
        self._timer.cancel()


class TaskSleeper:
    def __init__(self, loop: asyncio.AbstractEventLoop | None = None) -> None:
        """Before Python 3.12, asking for the running loop takes a system call."""
        self._loop = loop or asyncio.get_running_loop()
        self._inbox = _inbox_of(self._loop)
        self._woken: asyncio.Future[None] | None = None

    def open(self) -> None:
        self._inbox.sleepers.append(self)
        self._inbox.announce(self._loop)

    def wake(self) -> None:
        if self._woken and not self._woken.done():
            self._woken.set_result(None)

    def sleep(self, seconds: float) -> asyncio.Future[None]:
        loop, inbox = self._loop, self._inbox
        when = loop.time() + seconds if seconds < FAR_S else math.floor(loop.time() + seconds)
        self._woken = loop.create_future()
        self._alarm = inbox.alarms.get(when) or _Alarm(loop, inbox, when)
        self._alarm.sleepers[self] = None
        return self._woken

    def end_sleep(self) -> None:
        self._alarm.sleepers.pop(self, None)
        if not self._alarm.sleepers:
            self._alarm.end()
