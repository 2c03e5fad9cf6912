"""When the leases and waits of a session next need its thread, so that a tick need not visit them.

Invariant: no field is later or longer than a visit of all leases and waits would make it. A new
one is added before it is stored, and a renewal or an end only postpones what is due. So a stale
schedule, or an interrupted addition, costs an early visit and never a late renewal.
"""

import math

from ._hold import Hold
from ._http import RESEND_WAIT_S
from ._pending import Pending


class Schedule:
    def __init__(self) -> None:
        self.deadline = math.inf
        """The first lease counts as lost from this time."""
        self._lease_due = self._lease_interval = math.inf
        self._waits_since = self._wait_interval = math.inf

    def add_lease(self, hold: Hold, is_held: bool = True) -> None:
        """A lease that a close has kept is still renewed, but cannot be lost again."""
        interval = hold.grant["ttl_ms"] / 3000
        self._lease_interval = min(self._lease_interval, interval)
        self._lease_due = min(self._lease_due, hold.renewed_at + interval)
        if is_held:
            self.deadline = min(self.deadline, hold.deadline)

    def add_acquire(self, pending: Pending) -> None:
        """A wait needs renewals: it may be granted unnoticed, or be blocked at a dead node."""
        if pending.caller and pending.asked["wait_ms"]:
            interval = pending.asked.get("ttl_ms", math.inf) / 3000
            self._wait_interval = min(self._wait_interval, interval, RESEND_WAIT_S)
            self._waits_since = min(self._waits_since, pending.since)

    def renewal(self, renewed_at: float, ttl_ms: int) -> tuple[float, float]:
        """Return when a session with these terms must be renewed, and the shortest interval."""
        waits_due = max(self._waits_since, renewed_at) + self._wait_interval
        due = min(renewed_at + ttl_ms / 3000, self._lease_due, waits_due)
        return due, min(ttl_ms / 3000, self._lease_interval, self._wait_interval)
