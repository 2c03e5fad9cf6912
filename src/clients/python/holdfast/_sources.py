"""Asks a source of credentials in another thread. While it blocks or fails, its last value stays.

Requests share a call that is under way.
"""

import threading
from contextvars import copy_context
from functools import partial
from typing import Generic, Protocol, TypeVar

from . import _clock
from ._config import Config
from ._mutex import Gate, exclusive
from ._notices import Log
from ._scope import Job
from ._threads import listening
from ._workers import Workers

T = TypeVar("T", covariant=True)

SLOW_S = 0.1
"""Requests wait for a call until it is this old."""
BLOCKED_S = 1
"""A call of this age is worth a warning."""
CALLS_MAX = 4
"""A call may never return, so another starts after each timeout, until this many are blocked."""


class Credential(Protocol[T]):
    is_fixed: bool
    fault: str
    """Why the newest `get` has returned an earlier value, or else empty."""

    @property
    def last(self) -> T: ...

    def has_last(self) -> bool: ...

    def is_current(self) -> bool: ...

    def get(self) -> T: ...


class Source(Generic[T]):
    def __init__(self, what: str, credential: Credential[T], timeout: float, log: Log) -> None:
        self.lock = threading.RLock()
        self._what, self._credential, self._timeout, self._log = what, credential, timeout, log
        self._workers = Workers()
        self._calls: list[Job] = []
        self._began = 0.0
        self._is_submitted = True

    def get(self, is_urgent: bool) -> T:
        """An urgent request leaves even the look at a file's version to the other thread."""
        credential, calls = self._credential, self._calls
        if not credential.has_last():
            return credential.get()
        may_look = not is_urgent and (not calls or calls[-1].is_done)
        if credential.is_fixed or (may_look and credential.is_current()):
            return credential.last
        call, gate = self._call(), Gate()
        with listening(gate.open, [call.signal]):
            if not call.is_done:
                gate.wait(self._began + SLOW_S - _clock.now())
        is_blocked = not call.is_done and _clock.now() - self._began >= BLOCKED_S
        if fault := "its source does not return" if is_blocked else credential.fault:
            text = "the last %s stays in use: %s"
            kind = "blocks" if is_blocked else "fails"
            self._log.warn_rarely(self._what, [kind], text, self._what, fault)
        return credential.last

    @exclusive
    def _call(self) -> Job:
        """Return the call to wait for. The next request completes an interrupted start."""
        running = [each for each in self._calls if not each.is_done]
        is_overdue = _clock.now() - self._began >= self._timeout and len(running) < CALLS_MAX
        if not running or self._calls[-1].is_done or is_overdue:
            self._began, self._is_submitted = _clock.now(), False
            self._calls = [*running, Job(partial(copy_context().run, self._credential.get))]
        call = self._calls[-1]
        if not self._is_submitted:
            try:
                self._workers.submit(call)
            except RuntimeError:
                call()  # No thread can be started.
            self._is_submitted = True
        return call


class Sources:
    def __init__(self, config: Config, log: Log) -> None:
        self.token = Source[str]("token", config.token, config.timeout, log)
        self.tls = Source("TLS configuration", config.tls, config.timeout, log)
