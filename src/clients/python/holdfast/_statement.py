"""What the results of `lock()` share in both clients: the handling of a block that is never exited.

Invariant: the garbage collector ends a block only if a `with` statement or a decorator has left it.

A signal handler can raise just before `__exit__` runs. A `with` statement refers to its manager
until it is left, so the manager's end then proves that the work is over. But after
`lease = client.lock("a").__enter__()` the manager ends while the work goes on, so the lock is kept.
"""

import sys
import weakref
from collections.abc import Callable
from types import MethodType
from typing import Any, Self, TypeVar, cast

from ._lease import BaseLease

M = TypeVar("M", bound=Callable[..., Any])


class _Exit:
    def __init__(self, method: Callable[..., Any]) -> None:
        self._method = method

    def __get__(self, manager: "Manager | None", kind: object = None) -> object:
        if manager is None:
            return self._method
        bound = MethodType(self._method, manager)
        manager._bound_exit = weakref.ref(bound)
        return bound


def exit_method(method: M) -> M:
    """Let a manager see that a `with` statement has taken this method, as it does before entry."""
    return cast(M, _Exit(method))


class Manager:
    """It is no generator, because the collector and `asyncio.run` close those in any order."""

    _bound_exit: Callable[[], object] | None = None
    _is_used = False
    _is_enclosed = False
    """True if a `with` statement or a decorator refers to this for as long as the work runs."""
    _lease: BaseLease | None = None
    _caller: object = None

    def _enclosed(self) -> Self:
        self._is_enclosed = True
        return self

    def _use(self) -> None:
        if self._is_used:
            raise RuntimeError("the result of lock() serves one block; call lock() again")
        self._is_used = True
        self._is_enclosed |= bool(self._bound_exit and self._bound_exit())

    def _begin(self, lease: BaseLease) -> None:
        """The reference to the caller keeps the background from releasing before the exit does."""
        caller = lease._hold.caller
        self._lease, self._caller = lease, caller and caller()

    def _end(self) -> None:
        if lease := self._lease:
            lease._hold.leave(lease)  # A signal handler may have raised inside the lease's exit.
        self._lease = self._caller = None

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        """A finalizer can run anywhere, so this takes no lock."""
        if (lease := self._lease) is None or is_finalizing():
            return
        if self._is_enclosed:
            # A generator that is collected together with this may have yet to run the end of its
            # block. A reference that is made now lasts until this object is really gone.
            for block in lease._hold.work():
                if block.lease is lease:
                    block.manager = weakref.ref(self)
        elif lease._hold._state == "held" and not lease._has_left:
            text = "the result of lock(%s) was dropped without its exit, so the lock stays held"
            lease._hold.session.cleanup.warn_later(text, repr(lease.name))
