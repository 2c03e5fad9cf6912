"""Finds a lock's shard and session, and acquires the lock. Each process has its own core."""

import math
import os
import socket
import threading
import uuid
import weakref
from contextlib import suppress

from . import _clock
from ._arguments import segment
from ._config import Config
from ._errors import BadRequest, HoldfastError, Json, LockBusy, Unavailable
from ._http import Request
from ._lease import Hold
from ._scope import POLL_S, Scope
from ._session import Pending, Session
from ._transport import Transport, backoff

WAIT_MAX_S = 3600
"""One request waits at most this long. A longer wait queues again."""
KNOWN_NAMES_MAX = 10_000


class Core:
    def __init__(self, config: Config) -> None:
        self.transport = Transport(config)
        self.scope = Scope()
        self._timeout = config.timeout
        self._sessions: dict[str, Session] = {}
        self._opening: dict[str, threading.RLock] = {}
        self._closing = threading.RLock()
        self._shards: dict[str, str] = {}
        self._may_have_shards = True

    def close(self) -> None:
        with self._closing:
            self.scope.cancel()
            sessions, self._sessions = list(self._sessions.values()), {}
            for session in sessions:
                session.end("the client was closed", {"code": "SHUTTING_DOWN"})
            for session in sessions:
                session.cleanup.close()
            self.transport.connections.close()

    def shard_map(self, scope: Scope, **query: str) -> Json:
        return self.transport.call(scope, Request("GET", "/v1/shards", "shards", None, query)).body

    def acquire(self, scope: Scope, name: str, body: Json, wait: float) -> Hold:
        wait_until = _clock.now() + wait
        restarts = 0
        while True:
            session = self._session(scope, self._shard_of(scope, name))
            left = max(0.001, wait_until - _clock.now()) if wait else 0
            try:
                return self._attempt(scope, session, name, body, min(left, WAIT_MAX_S))
            except HoldfastError as error:
                if error.code == "SESSION_EXPIRED":
                    session.end("its session has ended", error.details)
                elif error.code == "CROSS_SHARD" and "owner_shard" in error.details:
                    self._may_have_shards = True
                    self._shards[name] = error.details["owner_shard"]
                elif error.code != "WAIT_TIMEOUT" or left <= WAIT_MAX_S:
                    scope.check()
                    raise
                if _clock.now() > wait_until + self._timeout:
                    raise Unavailable(f"{name!r} was not acquired in time: {error}") from error
            scope.sleep_until(_clock.now() + backoff(restarts))
            restarts += 1

    def _attempt(self, scope: Scope, session: Session, name: str, body: Json, wait: float) -> Hold:
        key = uuid.uuid4().hex
        asked = body | {
            "request_id": key,
            "session_id": session.id,
            "wait_ms": math.ceil(wait * 1000),
        }
        request = session.request("POST", f"/v1/locks/{segment(name)}/acquire", "held", asked)
        sent_at = _clock.now()
        request.wait_until = sent_at + wait
        with session.lock:
            session.pending[key] = Pending(asked, sent_at, weakref.ref(scope))
        try:
            latest = grant = self.transport.call(scope, request).body
            if outlives_session := grant["ttl_ms"] > session.ttl_ms:
                session.lengthen(scope, grant["ttl_ms"])
            # A replayed lease may have ended, and after a wait little of a lease is provably left.
            is_old = _clock.now() - sent_at > (grant["expires_at"] - grant["cluster_time"]) / 3000
            if grant["replay"] or is_old or outlives_session:
                renewal = session.renew_lease(scope, grant["lease_id"], {})
                latest, sent_at = renewal.body, renewal.sent_at
            hold = Hold(session, asked, grant, latest, sent_at)
            hold.caller = weakref.ref(scope)
            session.adopt(hold)
            return hold
        except BaseException as error:
            if request.is_in_doubt and not isinstance(error, LockBusy):
                session.cleanup.cancel_later(asked)
            else:
                del session.pending[key]
            raise

    def _shard_of(self, scope: Scope, name: str) -> str:
        """Return the probable owner of a name. An acquire in another shard has no effect."""
        shard = self._shards.get(name) if self._may_have_shards else "main"
        if shard is None:
            found = self.shard_map(scope, name=name)
            self._may_have_shards = [each["name"] for each in found["shards"]] not in ([], ["main"])
            if len(self._shards) >= KNOWN_NAMES_MAX:
                self._shards.clear()
            shard = self._shards[name] = found["lock"]["shard"]
        return shard

    def _session(self, scope: Scope, shard: str) -> Session:
        """Return the shard's session. Only one thread opens it, and the others wait."""
        deadline = _clock.now() + self._timeout
        opening = self._opening.setdefault(shard, threading.RLock())
        while True:
            scope.check()
            session = self._sessions.get(shard)
            if session and session.use():
                return session
            try:
                if opening.acquire(timeout=POLL_S):
                    if self._sessions.get(shard) is session:
                        self._open(scope, shard, max(POLL_S, deadline - _clock.now()))
                elif _clock.now() > deadline + POLL_S:
                    raise Unavailable(f"no node of the shard {shard} opened a session in time")
            finally:
                with suppress(RuntimeError):  # Another thread holds the lock.
                    opening.release()

    def _open(self, scope: Scope, shard: str, timeout: float) -> None:
        body = {"request_id": uuid.uuid4().hex, "metadata": f"{socket.gethostname()} {os.getpid()}"}
        request = Request("POST", "/v1/sessions", "secret", body, {"shard": shard}, shard)
        sent_at = _clock.now()
        try:
            opened = self.transport.call(scope, request, timeout)._replace(sent_at=sent_at)
        except BadRequest:
            self._shards.clear()  # The shard was removed.
            raise
        self._sessions[shard] = Session(self.transport, self.scope, shard, opened)
