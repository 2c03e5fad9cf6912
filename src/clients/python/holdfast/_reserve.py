"""Threads that a client starts in advance, for the time when no other can be started.

Invariant: a session's own thread does this work only if the spare thread could not be started. The
work could block there, and that thread must notice each deadline.
"""

import threading
from collections import OrderedDict

from ._config import log
from ._mutex import Gate
from ._process import LOOK_S, Process
from ._threads import Callback, start_thread


class Reserve:
    """One thread, which lasts while it has users."""

    def __init__(self, process: Process, users: set[object]) -> None:
        self.wake = Gate()
        self.waiting: OrderedDict[Callback, None] = OrderedDict()
        self._process, self._users = process, users
        self._running = threading.Lock()

    def run(self, work: Callback) -> None:
        """Work that is waiting already is not added again."""
        self.waiting[work] = None
        self.wake.open()

    def prepare(self) -> None:
        """Start the thread, and one for each piece of work that waits behind a blocked one."""
        try:
            if not self._running.locked():
                start_thread(self._serve)
            for _ in range(len(self.waiting)):
                start_thread(self._run_next)
        except RuntimeError:
            if not self._running.locked():
                self._run_next()

    def _serve(self) -> None:
        if not self._running.acquire(blocking=False):
            return
        while self._users and not self._process.is_inherited():
            if not self.waiting:
                self.wake.wait(4 * LOOK_S)
            self._run_next()
        self._running.release()

    def _run_next(self) -> None:
        try:
            work, _ = self.waiting.popitem(last=False)
        except KeyError:
            return
        try:
            if not self._process.is_inherited():
                work()
        except BaseException:  # Not even `sys.exit` in a callback may end this thread.
            log.exception("a callback failed")


class Reserves:
    """A callback that blocks must not delay a renewal, so each kind has a thread."""

    def __init__(self, process: Process) -> None:
        self._process, self._users = process, set[object]()
        self.renewals, self.notices = Reserve(process, self._users), Reserve(process, self._users)

    @property
    def users(self) -> int:
        return len(self._users)

    def keep(self, user: object) -> None:
        """Call this at each tick."""
        self._users.add(user)
        self.notices.prepare()
        self.renewals.prepare()

    def leave(self, user: object) -> None:
        """Return once every notice has begun."""
        while self.notices.waiting and not self._process.is_inherited():
            self.notices.prepare()
            Gate().wait(LOOK_S)
        self._users.discard(user)
        self.renewals.wake.open()
        self.notices.wake.open()
