"""Cancels the asyncio block of a lost lease.

Invariant: a lease whose block this has cancelled is not released before it would have expired,
because the work may have a thread that the client cannot see. The exceptions are a lease that the
cluster has already ended, and `lead` at a close, whose work never ends otherwise.
"""

import asyncio

from . import _clock
from ._blocks import Block
from ._errors import LeaseLost
from ._loops import in_loop
from ._session import SessionHold

REVIEW_S = 0.05
"""After a close has told a block to stop, its lease is checked for a loss this often."""


class Cancelling:
    def __init__(self, hold: SessionHold, block: Block) -> None:
        self._hold, self._block = hold, block
        self._task: asyncio.Task[object] = block.task
        self._earlier, self._has_cancelled = self._task.cancelling(), False
        loop = self._task.get_loop()
        self._forget = hold.when_lost(lambda: in_loop(loop, self._review))

    def _review(self) -> None:
        hold, session = self._hold, self._hold.session
        if self._block.lease is None or self._task.done():
            return
        if hold in session.kept and not hold.is_of_lead:
            ttl_ms = min(hold.grant["ttl_ms"], session.ttl_ms)
            is_safe = _clock.now() < _clock.safe_deadline(hold.renewed_at, ttl_ms)
            if is_safe and (self._block.has_closed or not session.has_ended()):
                self._task.get_loop().call_later(REVIEW_S, self._review)
                return
            session.let_expire(hold)
        self._has_cancelled = self._task.cancel()

    def end(self, error: BaseException | None) -> LeaseLost | None:
        """Return the error to raise in place of `error`, if that is only this cancellation."""
        self._forget()
        is_only_cause = self._has_cancelled and self._task.uncancel() <= self._earlier
        is_replaced = is_only_cause and isinstance(error, asyncio.CancelledError)
        return self._hold.error() if is_replaced else None
