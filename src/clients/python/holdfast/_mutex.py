"""Synchronizes threads, although a signal handler may raise at any point in the caller's thread.

Invariant: a thread that is outside the client's code owns none of the client's mutexes.

`with mutex:` alone does not keep it. For example, Python 3.14 can run the handler of a time limit
after the mutex is taken and before the block begins. The caller catches the exception and goes on,
still as the owner, and the thread that renews waits for ever. `threading.Event` and `Semaphore`
have that gap in every version. So code that a caller can reach uses `exclusive` and `Gate`.
"""

import sys
import threading
from collections.abc import Callable
from functools import wraps
from typing import Any, TypeVar, cast

M = TypeVar("M", bound=Callable[..., Any])


def exclusive(method: M) -> M:
    """Run a method under `self.lock`, which is an `RLock`."""

    @wraps(method)
    def run(self: Any, *arguments: object) -> object:
        lock = self.lock
        # At the interpreter's exit the other threads have stopped, perhaps as the lock's owner.
        if lock._is_owned() or sys.is_finalizing():
            return method(self, *arguments)
        try:
            with lock:
                return method(self, *arguments)
        except BaseException:
            if lock._is_owned():
                lock.release()
            raise

    return cast(M, run)


def owns_any(locks: tuple[Any, ...]) -> bool:
    """Return True if this thread is inside an `exclusive` method with one of these locks."""
    for lock in locks:
        if lock._is_owned():
            return True
    return False


class Gate:
    """One thread waits at it, and any thread opens it. Each wait that passes shuts it again."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lock.acquire()

    def open(self) -> None:
        try:
            if self._lock.locked():
                self._lock.release()
        except RuntimeError:
            pass  # Another thread was first.

    def wait(self, seconds: float) -> None:
        self._lock.acquire(timeout=max(0, seconds))
