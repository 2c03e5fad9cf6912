"""A session in one shard. One renewal keeps all its leases alive.

It also keeps alive a lease that no caller knows of. So every lease that is lost, and every acquire
whose outcome is unknown, must be cleaned up for as long as the session lives.
"""

import os
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress

from . import _clock
from ._config import log
from ._errors import BadRequest, ClientClosed, HoldfastError, Json, LeaseLost
from ._http import Reply, Request
from ._lease import Hold
from ._scope import Scope
from ._transport import ATTEMPT_S, BACKOFF_MAX_S, Transport, backoff

TICK_S = 0.25
"""Timers may stand still during a suspend, so no timer is longer than this."""
IDLE_S = 30
ORPHAN_AGE_MS = 30_000
"""A younger lease that the client does not know may be a grant that is still on its way."""
CLOSE_S = 2


def start_thread(target: Callable[[], object]) -> None:
    threading.Thread(target=target, name="holdfast", daemon=True).start()


class Session:
    def __init__(self, transport: Transport, parent: Scope, shard: str, opened: Reply) -> None:
        self.shard = shard
        self.id: str = opened.body["session_id"]
        self.ttl_ms: int = opened.body["ttl_ms"]
        self.lock = threading.RLock()
        self.scope = Scope(parent)
        self.fault = "no renewal was answered"
        self._transport = transport
        self._secret: str = opened.body["secret"]
        self._pid = os.getpid()
        self._holds: dict[str, Hold] = {}
        self._orphans: set[str] = set()
        self._chores: deque[Callable[[], object]] = deque()
        self._wake = threading.Event()
        self._comparing = threading.Lock()
        self._renewed_at = self._tried_at = self._used_at = opened.sent_at
        self._retry_at = self._wake_at = 0.0
        self._acquires = self._failures = self._after_token = self._longest_ms = 0
        start_thread(self._supervise)

    def is_inherited(self) -> bool:
        return os.getpid() != self._pid

    def request(
        self, method: str, path: str, expects: str, body: Json | None = None, **query: object
    ) -> Request:
        return Request(method, path, expects, body, query, self.shard, self._secret)

    def count_acquires(self, more: int) -> bool:
        """Note that an acquire begins or ends. Return whether the session is still usable."""
        with self.lock:
            self._acquires += more
            self._used_at = _clock.now()
            return not self.scope.is_cancelled

    def adopt(self, hold: Hold) -> None:
        with self.lock:
            if self.scope.is_cancelled or hold.id in self._orphans or hold.deadline <= _clock.now():
                raise LeaseLost(
                    f"the lease on {hold.grant['name']!r} ended before it could be used"
                )
            self._holds[hold.id] = hold
            if min(hold.deadline, hold.renewed_at + hold.grant["ttl_ms"] / 3000) < self._wake_at:
                self._wake.set()

    def lengthen(self, scope: Scope, ttl_ms: int) -> None:
        """Raise the TTL if the cluster allows it, because no lease outlives its session."""
        self._longest_ms = max(self._longest_ms, ttl_ms)
        with suppress(BadRequest):
            request = self._renewal({"ttl_ms": self._longest_ms})
            self._on_renewed(self._transport.call(scope, request))

    def end(self, reason: str, details: Json | None = None) -> None:
        with self.lock:
            self.scope.cancel()
            for hold in list(self._holds.values()):
                hold.lose(reason, details)
            self._wake.set()

    def close(self) -> None:
        """Free the leases and waits of a session that `end` has ended in this process."""
        request = self.request("DELETE", f"/v1/sessions/{self.id}", "closed")
        if any(hold.asked.get("lock_delay_ms") for hold in list(self._holds.values())):
            request.query["unfinished"] = "true"
        try:
            self._transport.call(Scope(), request, min(CLOSE_S, self._transport.config.timeout))
        except HoldfastError as error:
            log.info("the session was not closed, so it is left to expire: %s", error)

    # Renewal

    def _supervise(self) -> None:
        while not self.scope.is_cancelled:
            with self.lock:
                self._wake.clear()
                now = _clock.now()
                if self._holds or self._acquires or self._chores:
                    self._used_at = now
                if is_idle := now - self._used_at > IDLE_S:
                    self.scope.cancel()
                else:
                    self._wake_at = self._tick(now)
            if is_idle:
                self.close()
            self._wake.wait(self._wake_at - _clock.now())

    def _tick(self, now: float) -> float:
        """Start a renewal if one is due, and return when to look again."""
        held = [hold for hold in list(self._holds.values()) if hold.state() == "held"]
        terms = [(hold.renewed_at, hold.grant["ttl_ms"] / 3000) for hold in held]
        terms.append((self._renewed_at, self.ttl_ms / 3000))
        due: float = min(renewed_at + interval for renewed_at, interval in terms)
        patience = min(ATTEMPT_S, min(interval for _, interval in terms) / 2)
        is_unanswered = self._tried_at > self._renewed_at
        if is_unanswered:
            due = max(due, min(self._retry_at, self._tried_at + patience))
        if now >= due:
            # The earlier renewal goes on, because a late answer still counts.
            if is_unanswered:
                self._transport.skip_node(self.shard)
            self._tried_at = now
            self._retry_at = due = now + patience
            with suppress(RuntimeError):  # Without a thread, this counts as unanswered.
                start_thread(self._renew)
        return min(due, now + TICK_S, *(hold.deadline for hold in held))

    def _renewal(self, body: Json) -> Request:
        return self.request("POST", f"/v1/sessions/{self.id}/renew", "expires_at", body)

    def _renew(self) -> None:
        try:
            self._on_renewed(self._transport.call(self.scope, self._renewal({}), 10, once=True))
        except LeaseLost as error:
            self.end("its session has ended", error.details)
        except HoldfastError as error:
            log.debug("a renewal failed: %s", error)
            self.fault = str(error)
            self._failures += 1
            self._retry_at = _clock.now() + backoff(self._failures)
            self._wake.set()
        else:
            if self._comparing.acquire(blocking=False):
                try:
                    self._compare()
                except HoldfastError as error:
                    log.debug("the leases were not compared: %s", error)
                finally:
                    self._comparing.release()

    def _on_renewed(self, reply: Reply) -> None:
        with self.lock:
            self.ttl_ms, self._failures = reply.body["ttl_ms"], 0
            self.fault = "no renewal was answered"
            self._renewed_at = max(self._renewed_at, reply.sent_at)
            for hold in list(self._holds.values()):
                hold.extend(reply.body, reply.sent_at)

    def _compare(self) -> None:
        """Read a page of the leases. A renewal reports neither forced releases nor orphans."""
        known, after = self._holds.copy(), self._after_token
        request = self.request("GET", f"/v1/sessions/{self.id}/leases", "leases", after_token=after)
        page = self._transport.call(self.scope, request).body
        last = self._after_token = page["next_token"] or 0
        for row in page["leases"]:
            is_old = page["cluster_time"] - row["since"] > ORPHAN_AGE_MS
            if known.pop(row["lease_id"], None) is None and is_old:
                with self.lock:
                    if row["lease_id"] not in self._holds:
                        self._orphans.add(row["lease_id"])
                        self.release_later(row["lease_id"], row, "unused")
        for hold in known.values():
            token = hold.grant["fencing_token"]
            if after < token <= (last or token) and hold.state() == "held":
                with suppress(LeaseLost):
                    self.verify(hold, {})

    def renew_lease(self, scope: Scope, lease_id: str, body: Json) -> Reply:
        request = self.request("POST", f"/v1/leases/{lease_id}/renew", "fencing_token", body)
        return self._transport.call(scope, request)

    def verify(self, hold: Hold, body: Json) -> None:
        """Renew one lease, and mark it as lost if the cluster has ended it."""
        try:
            self.renew_lease(self.scope, hold.id, body)
        except (LeaseLost, ClientClosed) as error:
            hold.lose(str(error), error.details)
            raise hold.error() from None

    # Release and cleanup. A release is of the kind "", "unfinished" or "unused".

    def release(self, hold: Hold, kind: str) -> None:
        try:
            self._release(hold.id, hold.asked, kind)
        except LeaseLost as error:
            # The work ended before the safe deadline, so an expiry since then did not affect it.
            if error.details.get("cause") not in ("EXPIRED", "SESSION_EXPIRED", "MAX_HOLD"):
                raise
        except ClientClosed:
            pass  # The lease ends with its session.
        except BaseException:
            self.release_later(hold.id, hold.asked, kind)
            raise

    def _release(self, lease_id: str, asked: Json, kind: str) -> None:
        request = self.request("DELETE", f"/v1/leases/{lease_id}", "released")
        if kind and asked.get("lock_delay_ms" if kind == "unfinished" else "hold_ms_min"):
            request.query[kind] = "true"
        try:
            self._transport.call(self.scope, request)
        except LeaseLost:
            self._holds.pop(lease_id, None)
            raise
        except HoldfastError as error:
            if error.code != "UNSUPPORTED_VERSION" or not request.query:
                raise
            # Below feature level 7, the client keeps the lease for the lock delay itself.
            delay = asked["lock_delay_ms"] / 1000 if kind == "unfinished" else 0
            timer = threading.Timer(delay, self.release_later, (lease_id, asked, ""))
            timer.daemon = True
            timer.start()
        else:
            self._holds.pop(lease_id, None)

    def on_lost(self, hold: Hold) -> None:
        # A handler may block, so it must not run while the session's lock is held.
        self._later(lambda: log.warning("%s", hold.error()))
        self.release_later(hold.id, hold.asked, "unfinished")

    def release_later(self, lease_id: str, asked: Json, kind: str) -> None:
        self._later(lambda: self._release(lease_id, asked, kind))

    def cancel_later(self, asked: Json) -> None:
        """Make sure that an acquire is never granted, or release it if it was."""

        def cancel() -> None:
            path = f"/v1/requests/{asked['request_id']}"
            request = self.request("DELETE", path, "cancelled", shard=self.shard)
            if lease_id := self._transport.call(self.scope, request).body.get("lease_id"):
                self.release_later(lease_id, asked, "unused")

        self._later(cancel)

    def _later(self, chore: Callable[[], object]) -> None:
        with self.lock:
            self._chores.append(chore)
            if len(self._chores) == 1:
                start_thread(self._do_chores)

    def _do_chores(self) -> None:
        while True:
            chore = self._chores[0]
            try:
                chore()
            except (LeaseLost, ClientClosed, BadRequest):
                pass
            except HoldfastError as error:
                log.debug("a cleanup failed, and will be repeated: %s", error)
                self._chores.append(chore)
                with suppress(ClientClosed):
                    self.scope.sleep_until(_clock.now() + BACKOFF_MAX_S)
            with self.lock:
                self._chores.popleft()
                if not self._chores:
                    return
