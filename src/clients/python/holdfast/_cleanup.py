"""Releases the leases and cancels the acquires of a session.

A session also keeps alive a lease that no caller knows of. So every lease that is lost, and every
acquire whose outcome is unknown, must be cleaned up for as long as the session lives.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

from . import _clock
from ._config import log
from ._errors import BadRequest, ClientClosed, HoldfastError, Json, LeaseLost
from ._lease import Hold, ReleaseKind
from ._scope import Scope, start_thread
from ._transport import BACKOFF_MAX_S

if TYPE_CHECKING:
    from ._session import Session

ORPHAN_AGE_MS = 30_000
"""An unknown lease is released only at this age, because its grant may still be on its way."""
CLOSE_S = 2


def _has_delay(asked: Json) -> bool:
    return bool(asked.get("lock_delay_ms") or asked.get("hold_ms_min"))


class Cleanup:
    def __init__(self, session: Session) -> None:
        self.orphans: set[str] = set()
        self._session = session
        self._chores: deque[Callable[[], object]] = deque()
        self._is_working = False
        self._comparing = threading.Lock()
        self._after_token = 0

    def release(self, scope: Scope, lease_id: str, asked: Json, kind: ReleaseKind) -> None:
        session = self._session
        request = session.request("DELETE", f"/v1/leases/{lease_id}", "released")
        if kind and asked.get("lock_delay_ms" if kind == "unfinished" else "hold_ms_min"):
            request.query[kind] = "true"
        try:
            session.transport.call(scope, request)
        except LeaseLost:
            session.holds.pop(lease_id, None)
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
            session.holds.pop(lease_id, None)

    def release_later(self, lease_id: str, asked: Json, kind: ReleaseKind) -> None:
        self._later(lambda: self.release(self._session.scope, lease_id, asked, kind))

    def give_up(self, hold: Hold, kind: ReleaseKind = "") -> None:
        hold.stop(kind)
        self.release_later(hold.id, hold.asked, hold.kind)
        hold.caller = None

    def on_lost(self, hold: Hold) -> None:
        # A handler may block, so it must not run while the session's lock is held.
        self._later(lambda: log.warning("%s", hold.error()))
        self.release_later(hold.id, hold.asked, "unfinished")

    def _cancel(self, scope: Scope, asked: Json) -> None:
        """Make sure that an acquire is never granted, or release it if it was."""
        session, key = self._session, asked["request_id"]
        request = session.request("DELETE", f"/v1/requests/{key}", "cancelled", shard=session.shard)
        with suppress(LeaseLost, BadRequest):
            if lease_id := session.transport.call(scope, request).body.get("lease_id"):
                self.release(scope, lease_id, asked, "unused")
        session.pending.pop(key, None)

    def cancel_later(self, asked: Json) -> None:
        self._later(lambda: self._cancel(self._session.scope, asked))
        if pending := self._session.pending.get(asked["request_id"]):
            pending.caller = None

    def compare(self) -> None:
        """Read a page of the leases. A renewal reports neither forced releases nor orphans."""
        if self._comparing.acquire(blocking=False):
            try:
                self._compare_page()
            except HoldfastError as error:
                log.debug("the leases were not compared: %s", error)
            finally:
                self._comparing.release()

    def _compare_page(self) -> None:
        session = self._session
        known, after = session.holds.copy(), self._after_token
        path = f"/v1/sessions/{session.id}/leases"
        request = session.request("GET", path, "leases", after_token=after)
        page = session.transport.call(session.scope, request).body
        last = self._after_token = page["next_token"] or 0
        for row in page["leases"]:
            is_old = page["cluster_time"] - row["since"] > ORPHAN_AGE_MS
            if known.pop(row["lease_id"], None) is None and is_old:
                with session.lock:
                    if row["lease_id"] not in session.holds:
                        self.orphans.add(row["lease_id"])
                        self.release_later(row["lease_id"], row, "unused")
        for hold in known.values():
            token = hold.grant["fencing_token"]
            if after < token <= (last or token) and hold.state() == "held":
                with suppress(LeaseLost):
                    session.verify(hold, {})

    def close(self) -> None:
        """Free the leases and waits of a session that has ended in this process."""
        session = self._session
        holds = list(session.holds.values())
        # Closing the session would treat each grant as unfinished work, and apply its delays.
        scope = Scope(deadline=_clock.now() + CLOSE_S)
        for pending in list(session.pending.values()):
            if _has_delay(pending.asked):
                with suppress(HoldfastError):
                    self._cancel(scope, pending.asked)
        for hold in holds:
            if hold.kind != "unfinished" and _has_delay(hold.asked):
                with suppress(HoldfastError):
                    self.release(scope, hold.id, hold.asked, hold.kind)
        request = session.request("DELETE", f"/v1/sessions/{session.id}", "closed")
        if any(hold.kind == "unfinished" and hold.asked.get("lock_delay_ms") for hold in holds):
            request.query["unfinished"] = "true"
        try:
            session.transport.call(Scope(deadline=_clock.now() + CLOSE_S), request)
        except HoldfastError as error:
            log.info("the session was not closed, so it is left to expire: %s", error)

    def _later(self, chore: Callable[[], object]) -> None:
        self._chores.append(chore)
        self._session.wake.set()

    def resume(self) -> None:
        """Start the chores. The session's own thread calls this, and holds the session's lock."""
        # A signal handler can raise at any point of a call, even inside its `finally`.
        for pending in list(self._session.pending.values()):
            if (caller := pending.caller) and not caller():
                self.cancel_later(pending.asked)
        for hold in list(self._session.holds.values()):
            if (caller := hold.caller) and not caller() and hold.caller is caller:
                self.give_up(hold)
        if self._chores and not self._is_working:
            self._is_working = True
            try:
                start_thread(self._work)
            except RuntimeError:
                self._is_working = False

    def _work(self) -> None:
        while self._chores:
            chore = self._chores.popleft()
            try:
                chore()
            except (LeaseLost, ClientClosed, BadRequest):
                pass
            except Exception as error:
                log.debug("a cleanup failed, and will be repeated: %s", error)
                with suppress(ClientClosed):
                    self._session.scope.sleep_until(_clock.now() + BACKOFF_MAX_S)
                    self._chores.append(chore)
        self._is_working = False
        self._session.wake.set()
