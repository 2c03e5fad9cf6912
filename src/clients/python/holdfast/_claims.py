"""What this process holds or is acquiring, by lock name."""

from __future__ import annotations

import sys
import threading
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from ._errors import BadRequest, Json, SelfDeadlock
from ._scope import Signal, current_task

if TYPE_CHECKING:
    from ._lease import BaseLease, Hold

_thread = threading.local()


def current_holder() -> object:
    """Return what stands for the running thread, greenlet and asyncio task."""
    greenlet = sys.modules["greenlet"].getcurrent() if "greenlet" in sys.modules else None
    is_main = greenlet is None or greenlet.parent is None
    thread = _thread.__dict__.setdefault("identity", object())
    return thread, None if is_main else greenlet, current_task()


@dataclass(eq=False)
class Claim:
    """One call of acquire, and then its lease."""

    names: tuple[str, ...]
    claims: Claims
    is_placed: bool = False
    """True once the cluster has put it in order with other claims, or will not."""
    signal: Signal = field(default_factory=Signal)

    def place(self) -> None:
        self.is_placed = True
        self.signal.notify()


class Claims:
    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._by_name: dict[str, dict[Claim, None]] = {}
        self._blocks: dict[object, list[BaseLease]] = {}

    def add(self, claim: Claim) -> list[Claim]:
        """Make the claim the newest of its names, and return the oldest other claim of each."""
        with self._lock:
            self.remove(claim)
            queues = [self._by_name.setdefault(name, {}) for name in claim.names]
            oldest = [next(iter(queue)) for queue in queues if queue]
            for queue in queues:
                queue[claim] = None
            return oldest

    def remove(self, claim: Claim) -> None:
        with self._lock:
            for name in claim.names:
                self._by_name.get(name, {}).pop(claim, None)
                if not self._by_name.get(name, True):
                    del self._by_name[name]

    def enter(self, lease: BaseLease) -> None:
        """Note that the running thread or task holds the lease in a `with` block."""
        with self._lock:
            lease._hold.holders.append(holder := current_holder())
            self._blocks.setdefault(holder, []).append(lease)

    def leave(self, hold: Hold) -> None:
        with self._lock:
            while hold.holders:
                holder = hold.holders.pop()
                others = [each for each in self._blocks.pop(holder, ()) if each._hold is not hold]
                if others:
                    self._blocks[holder] = others

    def _own(self, names: tuple[str, ...]) -> list[BaseLease]:
        leases = self._blocks.get(current_holder(), ()) if self._blocks else ()
        return [each for each in leases if set(names) & set(each.names)]

    def reentered(self, names: tuple[str, ...], body: Json) -> BaseLease | None:
        """Return the lease of an enclosing block, if it has all that the acquire asks for."""
        if (mode := body.get("mode", "exclusive")) == "semaphore":
            raise BadRequest("a semaphore cannot be reentrant")
        for lease in self._own(names):
            if set(names) <= set(lease.names) and lease.mode in (mode, "exclusive"):
                if lease.state != "released":
                    lease.check()
                    return lease
        return None

    def refuse_own_wait(self, names: tuple[str, ...], body: Json) -> None:
        """With an owner, the cluster reports the deadlock. A maximum hold would end it."""
        for lease in () if "owner" in body else self._own(names):
            modes = {lease.mode, body.get("mode", "exclusive")}
            is_in_the_way = "exclusive" in modes and "semaphore" not in modes
            if is_in_the_way and lease.state == "held" and not lease._hold.grant["hold_ms_max"]:
                name = min(set(names) & set(lease.names))
                advice = "to share a lease that covers the request, use lock(..., reentrant=True)"
                raise SelfDeadlock(f"this thread or task would wait for its own {name!r}; {advice}")
