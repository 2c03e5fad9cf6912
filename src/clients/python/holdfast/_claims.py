"""What this process holds or is acquiring, by lock name."""

from __future__ import annotations

import threading
from dataclasses import dataclass, field

from ._mutex import exclusive
from ._threads import Signal


@dataclass(eq=False)
class Claim:
    """One call of acquire, and then its lease."""

    names: tuple[str, ...]
    claims: Claims
    is_placed: bool = False
    """True once the cluster has put it in order with other claims, or will not."""
    default_ttl_ms: int = 0
    """The TTL that the cluster gives to these names by default, or 0 if that is unknown."""
    own_session: str = ""
    """For a detachable lease, the key of the sessions that it has to itself."""
    is_far_behind: bool = False
    """True if it was added behind at least two other claims of a name."""
    signal: Signal = field(default_factory=Signal)

    def place(self) -> None:
        self.is_placed = True
        self.signal.notify()


class Claims:
    def __init__(self) -> None:
        self.lock = threading.RLock()
        self._by_name: dict[str, dict[Claim, None]] = {}

    @exclusive
    def add(self, claim: Claim) -> list[Claim]:
        """Make the claim the newest of its names, and return the oldest other claim of each."""
        oldest, claim.is_far_behind = [], False
        for name in claim.names:
            queue = self._by_name.setdefault(name, {})
            queue.pop(claim, None)
            if queue:
                oldest.append(next(iter(queue)))
                claim.is_far_behind |= len(queue) > 1
            queue[claim] = None
        return oldest

    @exclusive
    def remove(self, claim: Claim) -> None:
        for name in claim.names:
            self._by_name.get(name, {}).pop(claim, None)
            if not self._by_name.get(name, True):
                del self._by_name[name]
