"""Runs the program's log handlers and its hook apart from the work that keeps leases."""

import logging
import math
import os
import threading
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from contextvars import copy_context
from functools import partial

from . import _clock
from ._config import log
from ._mutex import Gate, exclusive
from ._threads import Callback, start_or_run, start_thread

BACKLOG_MAX = 10_000
FLUSH_S = 1
REPEAT_S = 60
"""A warning with the same topic and kind of cause is repeated after this time."""


class Notices:
    """One thread runs the callbacks in order. While one blocks, the oldest others are dropped."""

    def __init__(self) -> None:
        self._backlog: deque[Callback] = deque(maxlen=BACKLOG_MAX)
        self._running = threading.Lock()
        self._pid = os.getpid()

    def post(self, notice: Callback) -> None:
        self._backlog.append(notice)
        if not self._running.locked():
            with suppress(RuntimeError):  # The next notice tries again.
                start_thread(self._run)

    def flush(self) -> None:
        """Wait for the backlog, but not for a callback that blocks."""
        if self._backlog or self._running.locked():
            gate = Gate()
            self._backlog.append(gate.open)
            start_or_run(self._run)
            gate.wait(FLUSH_S)

    def _run(self) -> None:
        while self._has_work() and self._running.acquire(blocking=False):
            try:
                while self._has_work():
                    self._backlog.popleft()()
            finally:
                self._running.release()

    def _has_work(self) -> bool:
        return bool(self._backlog) and os.getpid() == self._pid  # Green threads survive a fork.


class Log:
    """A log that never waits for a handler."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self._notices = Notices()
        self._warned_at: dict[tuple[str, str], float] = {}

    def write(self, level: int, text: str, *values: object) -> None:
        if log.isEnabledFor(level):
            shown = map(_printable, values)
            self._notices.post(partial(copy_context().run, log.log, level, text, *shown))

    def flush(self) -> None:
        self._notices.flush()

    def debug(self, text: str, *values: object) -> None:
        self.write(logging.DEBUG, text, *values)

    def warn_rarely(self, topic: str, kinds: Iterable[str], text: str, *values: object) -> None:
        """Warn unless the topic, and each of these kinds of cause, had a warning lately."""
        if self._is_due([(topic, kind) for kind in ("", *kinds)]):
            self.write(logging.WARNING, text, *values)

    @exclusive
    def _is_due(self, keys: list[tuple[str, str]]) -> bool:
        now = _clock.now()
        if is_due := any(now >= self._warned_at.get(key, -math.inf) + REPEAT_S for key in keys):
            self._warned_at |= dict.fromkeys(keys, now)
        return is_due


def _printable(value: object) -> str:
    """A node's text must not start a line of the log, or control a terminal."""
    text = str(value)
    return text if text.isprintable() else repr(text)[1:-1]
