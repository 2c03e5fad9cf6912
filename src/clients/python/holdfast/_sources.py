"""Asks a source of credentials. While it fails, its last value stays.

A caller's request asks in its own thread. Background requests share a call in another thread, and
go on with the last value if it blocks.
"""

import threading
from contextvars import copy_context
from typing import Generic, Protocol, TypeVar

from . import _clock
from ._config import Config
from ._mutex import Gate, exclusive
from ._notices import Log
from ._scope import Job
from ._threads import listening, start_or_run

T = TypeVar("T", covariant=True)

SLOW_S = 0.1
"""Background requests wait for a call until it is this old."""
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

    def get(self) -> T: ...


class _Call(Job, Generic[T]):
    def __init__(self, credential: Credential[T]) -> None:
        context, values = copy_context(), list[T]()
        super().__init__(lambda: values.append(context.run(credential.get)))
        self.values, self.began, self.is_started = values, _clock.now(), False


class Source(Generic[T]):
    def __init__(self, what: str, credential: Credential[T], timeout: float, log: Log) -> None:
        self.lock = threading.RLock()
        self._what, self._credential, self._timeout, self._log = what, credential, timeout, log
        self._calls: list[_Call[T]] = []

    def get(self, is_background: bool) -> T:
        credential = self._credential
        if credential.is_fixed and credential.has_last():
            return credential.last
        value = self._get_soon() if is_background and credential.has_last() else credential.get()
        if fault := credential.fault:
            self._warn("fails", fault)
        return value

    def _get_soon(self) -> T:
        # Nothing that blocks is made in advance, because gevent may patch the process later.
        call, gate = self._call(), Gate()
        if not call.is_started:
            start_or_run(call)
            call.is_started = True
        with listening(gate.open, [call.signal]):
            if not call.is_done:
                gate.wait(call.began + SLOW_S - _clock.now())
        if not call.is_done and _clock.now() - call.began >= BLOCKED_S:
            self._warn("blocks", "its source does not return")
        return call.values[0] if call.values else self._credential.last

    def _warn(self, kind: str, fault: str) -> None:
        self._log.warn_rarely(self._what, [kind], "the last %s stays in use: %s", self._what, fault)

    @exclusive
    def _call(self) -> _Call[T]:
        """Return the call to wait for."""
        running = [each for each in self._calls if not each.is_done]
        if running and not (newest := self._calls[-1]).is_done:
            if _clock.now() - newest.began < self._timeout or len(running) >= CALLS_MAX:
                return newest
        self._calls = [*running, _Call(self._credential)]
        return self._calls[-1]


class Sources:
    def __init__(self, config: Config, log: Log) -> None:
        self.token = Source[str]("token", config.token, config.timeout, log)
        self.tls = Source("TLS configuration", config.tls, config.timeout, log)
