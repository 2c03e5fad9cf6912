"""Decides how long each request of an acquire waits, and when another one follows it."""

import math

from . import _clock
from ._errors import HoldfastError, LeaseLost, LimitExceeded, TLSError, is_paced, is_temporary
from ._pending import Pending
from ._session import WAIT_MAX_S, Session
from ._waits import WAIT_UNLIMITED_MS


class Standby:
    def __init__(self, wait: float, is_chosen: bool) -> None:
        self.wait, self.until = wait, _clock.now() + wait
        self.has_own_limit = is_chosen and wait < math.inf
        """True if the caller has chosen a limit, which the cluster may then refuse."""
        self._outlasts_outages = is_chosen and wait == math.inf
        self._was_queued = False
        self.limited_since = math.inf
        """A quota has kept the wait out of the queue since this time."""
        self.is_partial = False
        """True if the present request ends before the wait does."""

    def wait_ms(self, session: Session) -> int:
        """Return the wait of the next request."""
        left = max(0.001, self.until - _clock.now()) if self.wait else 0
        most = WAIT_MAX_S if self.has_own_limit else session.wait_max
        wait_ms = math.ceil(1000 * min(left, most))
        self.is_partial = left > wait_ms / 1000
        return WAIT_UNLIMITED_MS if left == math.inf else wait_ms

    def goes_on(self, error: HoldfastError, pending: Pending | None) -> bool:
        """Return whether to queue again. `pending` is None if no request was made."""
        # A request that blocks is not told that it is queued, but may be found still waiting.
        is_queued = pending is not None and pending.waiting_at > -math.inf
        self._was_queued |= is_queued
        is_limited = isinstance(error, LimitExceeded)
        self.limited_since = min(self.limited_since, _clock.now()) if is_limited else math.inf
        if _clock.now() >= self.until or isinstance(error, TLSError):
            return False
        if isinstance(error, LeaseLost):
            # The lock was granted while this process was paused or cut off.
            return is_queued or error.details.get("cause") == "session_expired"
        if self._was_queued:
            return is_temporary(error) or is_limited
        return is_paced(error) or (self._outlasts_outages and is_temporary(error))
