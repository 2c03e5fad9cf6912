"""Chooses the session of an acquire, and opens it.

A shard has one shared session. A dead process's waits live as long as their session, and each would
be granted in turn. So a wait that stands behind another claim of this process takes a session with
its own TTL, which ends together with the lease ahead of it.
"""

import os
import socket
from functools import lru_cache
from typing import NamedTuple

from . import _clock
from ._claims import Claim
from ._config import log
from ._errors import BadRequest, Json, LimitExceeded, Replaced, Unavailable, suppress_refusal
from ._http import Request
from ._ids import new_id
from ._mutex import exclusive
from ._once import Once
from ._scope import Scope, block
from ._session import Session
from ._transport import Transport

FURTHER_MAX = 4
"""A shard has at most this many sessions beside the shared one."""
REFUSED_S = 30
"""No further session is asked for during this time after the cluster has refused one."""


class Key(NamedTuple):
    shard: str
    ttl_ms: int = 0
    """The TTL with which the session is opened, or 0 for the shared session."""
    number: int = 0
    """This tells a session from an earlier one with that TTL, which a grant has raised since."""
    own: str = ""
    """The key of the one call that uses the session, if its lease is detachable."""


_shared_key = lru_cache(Key)


class Sessions:
    def __init__(self, transport: Transport, scope: Scope, renewing: Scope) -> None:
        """Sessions are opened in `scope`, and live in `renewing`."""
        self._transport, self._scope, self._renewing = transport, scope, renewing
        self._once = Once(transport.config.timeout)
        self.lock = self._once.lock
        self._open: dict[Key, Session | None] = {}
        """None stands for a session that is being opened."""
        self._own: dict[str, dict[Key, Session | None]] = {}
        """The sessions of detachable leases, by the key of their call."""
        self._wanted: set[str] = set()
        """The keys of the calls that have asked for such a session, and not let it go."""
        self._stores_left = 0
        """After this many more sessions are stored, the ended ones are removed."""
        self._refused_until: dict[Key, float] = {}

    def all(self) -> list[Session]:
        """The shared ones come last, since their close would grant the waits of the others."""
        own = [each for group in self._own.copy().values() for each in group.copy().values()]
        others = [each for _, each in sorted(self._open.copy().items(), reverse=True)]
        return [each for each in own + others if each]

    def _group(self, own: str) -> dict[Key, Session | None]:
        return self._own.get(own, {}) if own else self._open

    async def choose(self, scope: Scope, shard: str, ttl_ms: int, is_behind: bool) -> Session:
        """`ttl_ms` is that of the lease, or 0 if it is unknown."""
        key = _shared_key(shard)
        shared = self._usable(key) or await self._get(scope, key)
        ttl_ms = ttl_ms or shared.first_ttl_ms
        # A longer TTL would raise that of the shared session, and prolong the waits in it.
        is_apart = is_behind or (
            ttl_ms > shared.asked_ttl_ms
            and any(each.is_behind for each in list(shared.pending.values()))
        )
        if ttl_ms == shared.asked_ttl_ms or not is_apart:
            shared.asked_ttl_ms = max(shared.asked_ttl_ms, ttl_ms)
            return shared
        key = self._further(shard, ttl_ms)
        try:
            return await self._get(scope, key)
        except Replaced:
            raise
        except (BadRequest, LimitExceeded) as error:
            log.info("a wait uses the shared session, since another was refused: %s", error)
            now = _clock.now()
            recent = {each: at for each, at in list(self._refused_until.items()) if at > now}
            self._refused_until = recent | {Key(shard, key.ttl_ms): now + REFUSED_S}
            return await self._get(scope, Key(shard))

    async def own(self, scope: Scope, shard: str, ttl_ms: int, claim: Claim) -> Session:
        """Where a session cannot have the lease's TTL, it starts with the default."""
        self._wanted.add(claim.own_session)
        fallback = Key(shard, 0, 0, claim.own_session)
        if ttl_ms and fallback not in self._group(claim.own_session):
            with suppress_refusal(BadRequest):
                return await self._get(scope, fallback._replace(ttl_ms=ttl_ms))
        return await self._get(scope, fallback)

    def add_own(self, own: str, taken: Json, sent_at: float) -> Session:
        """Keep the session that a take-over has opened."""
        shard = taken.get("shard", "main")
        session = Session(self._transport, self._renewing, shard, taken, sent_at)
        self._store(Key(shard, own=own), session)
        return session

    def let_go(self, own: str) -> None:
        self._wanted.discard(own)  # This comes first, since a session may be stored meanwhile.
        for session in self._group(own).copy().values():
            if session:
                session.is_let_go = True
                session.wake.open()

    @exclusive
    def _further(self, shard: str, ttl_ms: int) -> Key:
        """Return that session if there may be one, or else the nearest longer one, or the longest.

        A grant raises the TTL of a session that is too short for it.
        """
        for key, session in list(self._open.items()):
            if session and session.has_ended():
                del self._open[key]
        keys = [key for key in self._open if key.shard == shard and key.ttl_ms]
        by_ttl = {self._present_ttl_ms(key): key for key in keys}
        wanted = Key(shard, ttl_ms)
        has_room = len(keys) < FURTHER_MAX and self._refused_until.get(wanted, 0) < _clock.now()
        if has_room and ttl_ms not in by_ttl:
            while wanted in self._open:
                wanted = Key(shard, ttl_ms, wanted.number + 1)
            self._open[wanted] = None
            return wanted
        nearest = min((ttl for ttl in by_ttl if ttl >= ttl_ms), default=max(by_ttl, default=0))
        return by_ttl.get(nearest, Key(shard))

    def _present_ttl_ms(self, key: Key) -> int:
        session = self._open[key]
        is_raised = session and session.asked_ttl_ms > session.first_ttl_ms
        return session.asked_ttl_ms if session and is_raised else key.ttl_ms

    def _usable(self, key: Key) -> Session | None:
        session = self._group(key.own).get(key)
        return session if session and session.use() else None

    async def _get(self, scope: Scope, key: Key) -> Session:
        deadline = _clock.now() + self._transport.config.timeout

        def start(timeout: float) -> None:
            if not self._usable(key):
                self._start(key, timeout)

        while not (session := self._usable(key)):
            if _clock.now() > deadline:
                raise Unavailable(f"no node of the shard {key.shard} opened a session in time")
            await self._once.run(scope, key, start)
        scope.check()
        return session

    def _start(self, key: Key, timeout: float) -> None:
        shard, ttl_ms = key.shard, key.ttl_ms
        metadata = f"{socket.gethostname()} {os.getpid()}"
        body = {"request_id": new_id(), "metadata": metadata, "ttl_ms": ttl_ms or None}
        request = Request("POST", "/v1/sessions", "secret", body, {"shard": shard}, shard)
        request.lane, sent_at = "urgent", _clock.now()
        try:
            opened = block(self._transport.call(self._scope, request, timeout))
            session = Session(self._transport, self._renewing, shard, opened.body, sent_at)
        except BaseException:
            self._store(key, None)
            raise
        self._store(key, session)
        if key.own and key.own not in self._wanted:
            self.let_go(key.own)

    @exclusive
    def _store(self, key: Key, session: Session | None) -> None:
        if session:
            session.is_own = bool(key.own)
            (self._own.setdefault(key.own, {}) if key.own else self._open)[key] = session
        else:
            self._group(key.own).pop(key, None)
        self._stores_left -= 1
        if self._stores_left < 0:
            self._forget_ended()

    def _forget_ended(self) -> None:
        for own, group in list(self._own.items()):
            for key, old in list(group.items()):
                if old and (old.is_detached or old.ending or old.cleanup.is_finished):
                    del group[key]
            if not group:
                del self._own[own]
        self._stores_left = len(self._own) // 4
