"""Knows inside which `with` blocks of leases the running code is.

The thread alone does not tell. A generator can be suspended inside a block, and a pool's thread can
enter a block for one request and then serve another. So a block encloses only code that runs in its
task and context, below the frame that has its `with` statement. In doubt, a block is another's.
"""

from __future__ import annotations

import inspect
import sys
from contextvars import ContextVar
from dataclasses import dataclass
from os.path import commonprefix
from types import FrameType
from typing import TYPE_CHECKING, Any

from ._errors import BadRequest, Json, SelfDeadlock
from ._scope import current_task

if TYPE_CHECKING:
    from ._claims import Claims
    from ._lease import BaseLease

_ENTERING = ("__enter__", "__aenter__", "enter_context", "enter_async_context", "_enter")
_GENERATOR = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR


@dataclass(eq=False)
class Block:
    lease: BaseLease | None
    """This and the frame are None once the block has ended."""
    frame: FrameType | None
    task: Any

    def is_open(self) -> bool:
        """An exception from a signal handler can skip the end of a block."""
        if self.lease is None or self.lease.state == "released":
            return False
        return (caller := self.lease._hold.caller) is None or caller() is not None

    def is_stranded(self) -> bool:
        """Return True if its task can never go on. One that has ended has passed the block on."""
        task = self.task
        return task is not None and task.get_loop().is_closed() and not task.done()

    def end(self) -> None:
        self.lease = self.frame = self.task = None


_blocks: ContextVar[tuple[Block, ...]] = ContextVar("holdfast_blocks", default=())


def _only_enters(frame: FrameType) -> bool:
    """A context manager that wraps another passes the block on to its own caller."""
    caller = frame.f_back
    if frame.f_code.co_flags & _GENERATOR:
        return caller is not None and caller.f_globals.get("__name__") == "contextlib"
    return frame.f_code.co_name in _ENTERING


def begin(lease: BaseLease) -> Block:
    frame: FrameType | None = sys._getframe(1)
    while frame and _only_enters(frame):
        frame = frame.f_back
    block = Block(lease, frame, current_task())
    _blocks.set((*(each for each in _blocks.get() if each.is_open()), block))
    return block


def _enclosing(claims: Claims, names: tuple[str, ...]) -> list[BaseLease]:
    found = []
    for block in _blocks.get():
        lease = block.lease
        is_same = lease and lease._hold.claim.claims is claims and set(names) & set(lease.names)
        if lease and is_same and block.is_open():
            frame: FrameType | None = sys._getframe()
            while frame and frame is not block.frame:
                frame = frame.f_back
            if frame and block.task is current_task():
                found.append(lease)
    return found


def closest_name(name: str) -> str:
    """Return the lock of an open block that a move of `name` most likely pauses too, or ""."""
    blocks = _blocks.get()
    held = [n for each in blocks if (lease := each.lease) and each.is_open() for n in lease.names]
    return max(held, key=lambda each: len(commonprefix([name, each])), default="")


def reentered(claims: Claims, names: tuple[str, ...], body: Json) -> BaseLease | None:
    """Return the lease of an enclosing block, if it has all that the acquire asks for."""
    if (mode := body.get("mode", "exclusive")) == "semaphore":
        raise BadRequest("a semaphore cannot be reentrant")
    for lease in _enclosing(claims, names):
        if set(names) <= set(lease.names) and lease.mode in (mode, "exclusive"):
            return lease
    return None


def refuse_own_wait(claims: Claims, names: tuple[str, ...], body: Json) -> None:
    """With an owner, the cluster reports the deadlock. A maximum hold would end it."""
    for lease in () if "owner" in body else _enclosing(claims, names):
        modes = {lease.mode, body.get("mode", "exclusive")}
        is_in_the_way = "exclusive" in modes and "semaphore" not in modes
        if is_in_the_way and lease.state == "held" and not lease._hold.grant["hold_ms_max"]:
            name = min(set(names) & set(lease.names))
            advice = (
                "lock(..., reentrant=True) shares the outer lease, but only if that has all the "
                "names, and is exclusive or the request is shared"
            )
            raise SelfDeadlock(f"this thread or task would wait for its own {name!r}; {advice}")
