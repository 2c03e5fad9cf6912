"""Knows inside which `with` blocks of leases the running code is.

The thread alone does not tell. A generator can be suspended inside a block, and a pool's thread can
enter a block for one request and then serve another. So a block encloses only code that runs in its
task and context, below the frame that has its `with` statement. In doubt, a block is another's.
"""

import sys
from os.path import commonprefix
from types import FrameType

from ._block_index import entries, named
from ._blocks import begun
from ._claims import Claims
from ._errors import BadRequest, Json, SelfDeadlock
from ._lease import BaseLease
from ._scope import current_task


def _enclosing(claims: Claims, names: tuple[str, ...]) -> list[BaseLease]:
    found = []
    for block in dict.fromkeys(each for name in names for each in named(begun(), name)):
        lease = block.lease
        if block.is_open() and isinstance(lease, BaseLease) and lease._hold.claim.claims is claims:
            frame: FrameType | None = sys._getframe()
            while frame and frame is not block.frame:
                frame = frame.f_back
            if frame and block.task is current_task():
                found.append(lease)
    return found


def closest_name(name: str) -> str:
    """Return the lock of an open block that a move of `name` most likely pauses too, or ""."""
    held = [each for each, block in entries(begun()) if block.is_open()]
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
    if not begun():
        return
    permits, capacity = body.get("permits", 0), body.get("capacity", 0)
    leases = {each._hold: each for each in _enclosing(claims, names) if "owner" not in body}
    for lease in leases.values():
        if lease.state != "held" or lease._hold.grant["hold_ms_max"]:
            continue
        if permits and lease.mode == "semaphore":
            permits += lease._hold.asked.get("permits", 1)
            capacity = min(capacity, lease._hold.asked.get("capacity", capacity))
            if permits > capacity:
                own = f"its own permits of {names[0]!r}"
                raise SelfDeadlock(f"this thread or task would wait for {own}")
        modes = {lease.mode, body.get("mode", "exclusive")}
        if "exclusive" in modes and "semaphore" not in modes:
            name = min(set(names) & set(lease.names))
            advice = (
                "lock(..., reentrant=True) shares the outer lease, but only if that has all the "
                "names, and is exclusive or the request is shared"
            )
            raise SelfDeadlock(f"this thread or task would wait for its own {name!r}; {advice}")
