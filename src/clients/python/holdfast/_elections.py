"""When a candidate stands again, and how a close lets its work end."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager

from . import _clock
from ._config import log
from ._errors import HoldfastError, LeaseLost, TLSError, Unavailable
from ._lease import BaseLease
from ._scope import Scope, block
from ._session import SessionHold
from ._threads import Signal

STOP_S = 2
"""A close waits this long for the work of leaders to return."""


class Terms:
    """The leaders that are at work. Closing the session of one would start its successor."""

    def __init__(self, scope: Scope) -> None:
        self._scope, self._ended = scope, Signal()
        self._threads: dict[SessionHold, int] = {}

    @contextmanager
    def running(self, hold: SessionHold) -> Iterator[None]:
        try:
            self._threads[hold] = threading.get_ident()
            yield
        finally:
            self._threads.pop(hold, None)
            if self.is_closing():
                self._ended.notify()

    def is_closing(self) -> bool:
        """If so, a leader whose work has ended must repeat the close, which frees its lock."""
        return self._scope.is_cancelled and not self._scope.process.is_inherited()

    def holds(self) -> set[SessionHold]:
        return set(self._threads.copy())

    def wait(self) -> None:
        def have_ended() -> bool:
            # Work in this thread cannot go on meanwhile.
            return set(self._threads.copy().values()) <= {threading.get_ident()}

        block(Scope(self._scope.process).wait(self._ended, have_ended, _clock.now() + STOP_S))


def stands_again(name: str, error: HoldfastError, leadership: BaseLease | None) -> bool:
    """`leadership` is None if the error came from the election itself, and not from the work."""
    is_outage = isinstance(error, Unavailable) and not isinstance(error, TLSError)
    if leadership is None:
        is_passing = is_outage or isinstance(error, LeaseLost)
    else:
        hold = leadership._hold
        is_passing = (
            leadership.state == "lost" or hold.was_taken or (is_outage and hold.was_cut_off)
        )
    if is_passing:
        log.info("standing again in the election %r: %s", name, error)
    return is_passing
