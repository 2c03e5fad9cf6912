"""A session in one shard. One renewal keeps all its leases alive.

Every timestamp in this module is a reading of `_clock.now()`, in seconds.
"""

import logging
import threading
from contextlib import suppress

from . import _clock
from ._activity import Activity
from ._cleanup import Cleanup
from ._config import log
from ._errors import BadRequest, HoldfastError, Json, LeaseLost, Replaced, Unavailable
from ._hold import Hold
from ._http import Reply, Request
from ._mutex import exclusive
from ._pending import Pending
from ._schedule import Schedule
from ._scope import BackgroundScope, Scope, block
from ._session_state import SessionState
from ._threads import listening, start_thread
from ._transport import ATTEMPT_S, Transport, backoff
from ._waits import Waits

TICK_S = 0.25
"""Timers may stand still during a suspend, so no timer is longer unless a suspend ends it."""
TICKING_MAX = 500
"""Beyond this many sessions of detachable leases, each ticks less often: 1,000 tick at half the
rate. An abandoned lease is then found as soon as among the leases of one session."""
IDLE_S = 30
"""A session closes itself after this long without a lease or an acquire, or after three TTLs."""
WAIT_MAX_S = 3600
"""A request with a limit waits at most this long. A longer wait queues again."""


class Session(SessionState):
    def __init__(
        self, transport: Transport, parent: Scope, shard: str, opened: Json, sent_at: float
    ) -> None:
        super().__init__(transport, parent, shard, opened)
        self.ttl_ms: int = opened["ttl_ms"]
        self.first_ttl_ms = self.asked_ttl_ms = self.ttl_ms
        """The TTL at the opening, and the longest to which an acquire raises or has raised it."""
        self.wait_max: float = WAIT_MAX_S
        """The longest wait that the cluster is not known to refuse, in seconds."""
        self.cleanup = Cleanup(self)
        self.waits = Waits(self, self.cleanup)
        self._renewed_at = sent_at
        """The newest renewal that succeeded, or else the opening, was sent at this time."""
        self._tried_at = sent_at
        """The newest background renewal began at this time. Its answer moves `_renewed_at`."""
        self._retry_at = 0.0
        """An unanswered or failed renewal is repeated at this time, if one is still due."""
        self._is_awaited = False
        """True from the start of a background renewal until one is answered or fails."""
        self._used_at = _clock.now()
        """The session last had a lease, an acquire or a new caller at this time."""
        self._wake_at = 0.0
        """The session's thread next ticks at this time."""
        self._schedule = Schedule()
        self._failures = self._longest_ms = 0
        self._supervising = threading.Lock()
        self._start_thread()
        if not self.has_thread:
            log.warning("no thread can be started, so leases are not renewed for now")

    def _start_thread(self) -> None:
        with suppress(RuntimeError):
            start_thread(self._supervise)
            self.has_thread = True

    def has(self, pending: Pending) -> bool:
        """Return whether the acquire may yet be granted."""
        return pending.asked["request_id"] in self.pending and not self.has_ended()

    def lower_wait_max(self, refused_ms: int) -> None:
        """The refusal of a wait does not have the cluster's limit, so halving finds it."""
        self.wait_max = min(self.wait_max, refused_ms // 2 / 1000)

    @exclusive
    def use(self) -> bool:
        """Keep the session from being closed as idle. Return whether it is still usable."""
        self._used_at = _clock.now()
        if not self.has_thread:
            self._start_thread()
        return not self.scope.is_cancelled

    @exclusive
    def expect(self, pending: Pending) -> None:
        self._schedule.add_acquire(pending)
        self.pending[pending.asked["request_id"]] = pending

    @exclusive
    def adopt(self, hold: Hold, caller: Scope) -> None:
        """A close cancels `caller` before it reads `pending`, so it cancels no adopted acquire."""
        is_over = self.scope.is_cancelled or caller.is_cancelled or hold.deadline <= _clock.now()
        if is_over or hold.id in self.cleanup.orphans:
            raise LeaseLost(f"the lease on {hold.grant['name']!r} ended before it could be used")
        self._schedule.add_lease(hold)
        self.holds[hold.id] = hold
        self.pending.pop(hold.asked["request_id"], None)
        caller.check()  # A signal handler may have closed the client since the first line.
        if min(hold.deadline, hold.renewed_at + hold.grant["ttl_ms"] / 3000) < self._wake_at:
            self._tick_soon()

    @exclusive
    def disown(self, lease_id: str, details: Json) -> None:
        """Mark a lease as lost, also if its grant is still on its way."""
        self.cleanup.orphans.add(lease_id)
        if hold := self.holds.get(lease_id):
            hold.lose(f"the cluster has ended it as {details.get('cause')}", details)

    def on_lost(self, hold: Hold) -> None:
        self.cleanup.on_lost(hold)

    async def lengthen(self, scope: Scope, ttl_ms: int) -> None:
        """Raise the TTL if the cluster allows it, because no lease outlives its session."""
        self._longest_ms = max(self._longest_ms, ttl_ms)
        self.asked_ttl_ms = max(self.asked_ttl_ms, ttl_ms)
        try:
            await self.renew_now(scope, {"ttl_ms": self._longest_ms})
        except Replaced:
            raise
        except BadRequest as error:
            self._longest_ms = 0
            if self.is_own:
                needs = f"a detachable lease needs a session with its TTL of {ttl_ms} ms"
                raise BadRequest(f"{needs}: {error}", error.details) from None
            log.warning("a lease is limited to the TTL of its session: %s", error)

    async def renew_now(self, scope: Scope, body: Json | None = None) -> Reply:
        reply = await self.transport.call(scope, self._renewal(body or {}))
        self._on_renewed(reply)
        return reply

    def _supervise(self) -> None:
        if not self._supervising.acquire(blocking=False):
            return  # An interrupted start was repeated.
        try:
            self._tick_until_ended()
        finally:
            self.transport.reserves.leave(self)

    def _tick_until_ended(self) -> None:
        while not self.scope.is_cancelled:
            with self.lock:
                now = _clock.now()
                is_spent = self.is_let_go  # A lease is adopted before this is set.
                if self.holds or self.pending:
                    self._used_at, is_spent = now, False
                if is_idle := is_spent or now - self._used_at > min(IDLE_S, 3 * self.ttl_ms / 1000):
                    self.scope.cancel()
                else:
                    if now >= self._wake_at:
                        self._wake_at = self._tick(now)
                        self.cleanup.find_abandoned()
                    self.cleanup.resume()
                    self.waits.resume()
            if is_idle:
                self.cleanup.close()
            else:
                self.transport.reserves.keep(self)
            self._sleep()
        if not self.scope.process.is_inherited():
            with self.lock:
                if self.ending:
                    self._end(*self.ending)  # The caller's thread may have been interrupted.
                self.cleanup.resume()

    def _sleep(self) -> None:
        if (seconds := self._wake_at - _clock.now()) <= TICK_S:
            return self.wake.wait(seconds)
        process = self.scope.process
        with listening(self.wake.open, (process.surprise, *self.scope.signals)):
            if not self.scope.is_cancelled:
                self.wake.wait(self._wake_at - _clock.now() if process.watch() else TICK_S)

    def _tick_s(self) -> float:
        """The session of a detachable lease may tick less often, since it gets no new acquire."""
        is_settled = self.is_own and self.holds and not self.pending
        return TICK_S * max(1, self.transport.reserves.users / TICKING_MAX if is_settled else 1)

    @exclusive
    def _tick_soon(self) -> None:
        self._wake_at = 0
        self.wake.open()

    def _tick(self, now: float) -> float:
        """Start a renewal if one is due, and return when to look again."""
        due, patience = self._next_renewal()
        if now >= min(due, self._schedule.deadline):
            self._schedule = self._visit_all()
            due, patience = self._next_renewal()
        if now >= due:
            # The earlier renewal goes on, because a late answer still counts.
            if self._tried_at > self._renewed_at:
                self.transport.skip_node(self.shard)
            self._tried_at = now
            self._retry_at = due = now + patience
            try:
                start_thread(self._renew_and_compare)
            except RuntimeError:
                self.transport.reserves.renewals.run(self._renew_in_turn)
        return min(due, now + self._tick_s(), self._schedule.deadline)

    def _next_renewal(self) -> tuple[float, float]:
        """Return when the next renewal is due, and for how long its answer is awaited."""
        due, interval = self._schedule.renewal(self._renewed_at, self.ttl_ms)
        patience = min(ATTEMPT_S, interval / 2)
        if self._tried_at > self._renewed_at:
            due = max(due, min(self._retry_at, self._tried_at + patience))
        return due, patience

    def _visit_all(self) -> Schedule:
        """Return the exact schedule. Asking for its state ends a lease at its deadline."""
        schedule = Schedule()
        for hold in list(self.holds.values()):
            if hold.state() == "held":
                schedule.add_lease(hold)
        for hold in self.kept.copy():
            schedule.add_lease(hold, is_held=False)
        for pending in list(self.pending.values()):
            schedule.add_acquire(pending)
        return schedule

    def _renewal(self, body: Json) -> Request:
        request = self.request("POST", f"/v1/sessions/{self.id}/renew", "expires_at", body)
        request.lane = "urgent" if body else None
        return request

    def _renew_and_compare(self) -> None:
        if self._renew():
            self.cleanup.compare()

    def _renew_in_turn(self) -> None:
        """Renew with a short timeout, because the next renewal needs this thread too."""
        patience = self._next_renewal()[1]
        if self._renew(patience):
            self.cleanup.compare(BackgroundScope(self.scope, _clock.now() + patience))

    def _renew(self, timeout: float = 10) -> bool:
        began = _clock.now()
        if self._is_awaited:
            self._report_failure(Unavailable("no answer has come yet"), 0)
        self._is_awaited = True
        try:
            reply = block(self.transport.call(self.scope, self._renewal({}), timeout, once=True))
        except HoldfastError as error:
            self._is_awaited = False
            if isinstance(error, LeaseLost):
                self.end("its session has ended", error.details)
            elif not self.has_ended() and began >= self._renewed_at:
                self.fault = str(error)
                self._report_failure(error, _clock.now() - began)
                self._retry_at = _clock.now() + backoff(self._failures)
                self._tick_soon()
            return False
        self._is_awaited = False
        self._on_renewed(reply)
        self.transport.report_later(Activity("renewed", "", _clock.now() - began))
        return True

    def _report_failure(self, error: HoldfastError, seconds: float) -> None:
        self._failures += 1
        level = logging.WARNING if self._failures == 1 and self.holds else logging.DEBUG
        text = "a renewal in the shard %s failed, and is repeated: %s"
        self.transport.log.write(level, text, self.shard, error)
        self.transport.report_later(Activity("renewal_failed", "", seconds, error))

    @exclusive
    def _on_renewed(self, reply: Reply) -> None:
        self.ttl_ms, self._failures = reply.body["ttl_ms"], 0
        self.fault = "no renewal was answered"
        self._renewed_at = max(self._renewed_at, reply.sent_at)
        for hold in list(self.holds.values()):
            hold.extend(reply.body, reply.sent_at)


class SessionHold(Hold):
    """A lease whose session is known in full, so that its holder can release it."""

    session: Session
