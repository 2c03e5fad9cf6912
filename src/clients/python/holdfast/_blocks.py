"""Records the `with` blocks of leases, with the frame, the thread and the task of each."""

from __future__ import annotations

import inspect
import sys
import threading
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass
from types import FrameType
from typing import Any, Protocol

from ._block_index import Index, added, swept
from ._scope import current_task

_ENTERING = ("__enter__", "__aenter__", "enter_context", "enter_async_context", "_enter")
_GENERATOR = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR


class Entered(Protocol):
    """The lease of a block."""

    names: tuple[str, ...]

    @property
    def state(self) -> str: ...


@dataclass(eq=False)
class Block:
    lease: Entered | None
    """This and the frame are None once the block has ended."""
    frame: FrameType | None
    task: Any
    thread: int
    manager: Callable[[], object] | None = None
    """A weak reference to the manager of its `with` statement, once that has become garbage."""
    may_outlive: bool = False
    """True if a thread of its work may go on after a loss without having heard of it."""
    has_closed: bool = False
    """True if the code in this block has closed the client that holds its lease."""

    def is_in_generator(self) -> bool:
        return self.frame is not None and bool(self.frame.f_code.co_flags & _GENERATOR)

    def was_skipped(self) -> bool:
        """Return True if an exception from a signal handler has left it without its exit."""
        return self.manager is not None and self.manager() is None

    def is_open(self) -> bool:
        lease = self.lease
        return lease is not None and lease.state != "released" and not self.was_skipped()

    def is_stranded(self) -> bool:
        """Return True if its task can never go on. One that has ended has passed the block on."""
        task = self.task
        return task is not None and task.get_loop().is_closed() and not task.done()

    def end(self) -> None:
        self.lease = self.frame = self.task = None


_blocks: ContextVar[Index[Block]] = ContextVar("holdfast_blocks", default=())


def _only_enters(frame: FrameType) -> bool:
    """A context manager that wraps another passes the block on to its own caller."""
    caller = frame.f_back
    if frame.f_code.co_flags & _GENERATOR:
        return caller is not None and caller.f_globals.get("__name__") == "contextlib"
    return frame.f_code.co_name in _ENTERING


def begin(lease: Entered) -> Block:
    frame: FrameType | None = sys._getframe(1)
    while frame and _only_enters(frame):
        frame = frame.f_back
    block = Block(lease, frame, current_task(), threading.get_ident())
    index = swept(_blocks.get())
    for name in lease.names:
        index = added(index, name, block)
    _blocks.set(index)
    return block


def begun() -> Index[Block]:
    """Return the blocks of this context. Some may have ended."""
    return _blocks.get()
