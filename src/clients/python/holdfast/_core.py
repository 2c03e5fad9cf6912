"""Acquires locks. Each process has its own core."""

import weakref
from functools import partial
from typing import NoReturn, TypeVar

from . import _clock, _nesting
from ._activity import Activity
from ._arguments import (
    Duration,
    LockOptions,
    Names,
    acquire_body,
    label,
    names_of,
    segment,
    wait_of,
)
from ._claims import Claim, Claims
from ._closing import Closer, Closing
from ._cluster import Cluster
from ._config import Config
from ._errors import BadRequest, HoldfastError, Json, Unavailable, WaitTimeout
from ._http import Request
from ._ids import new_id
from ._lease import BaseLease
from ._pending import Pending
from ._remainder import REMAINDERS, Remainders
from ._scope import Scope, block
from ._session import Session, SessionHold
from ._standby import Standby
from ._transactions import refuse_in_transaction
from ._transport import ATTEMPT_S, Transport, backoff
from ._views import LockState, lock_of
from ._waits import WAIT_UNLIMITED_MS
from ._watch import Plan, Watch

T = TypeVar("T")
CENTURY_S = 100 * 365 * 86_400


class Core:
    def __init__(self, config: Config) -> None:
        self.config = config
        self.transport = Transport(config)
        self.scope = Scope(self.transport.process)
        self.cluster = Cluster(self.transport, self.scope)
        self.closing = Closing(self.transport, self.scope)
        self.sessions, self.acquiring = self.closing.sessions, self.closing.acquiring
        self.claims = Claims()
        self.remainders = REMAINDERS[self.claims] = Remainders()
        self._successors: list[Core] = []
        """In a child, the first of these takes this core's place. Threads may race to add one."""

    def current(self) -> "Core":
        """Return the core of the running process. A child gets its own at its first call."""
        core = self
        while core.scope.process.is_inherited():
            if not core._successors:
                # A context from before gevent's patch would block all green threads.
                core.config.tls.forget()
                successor = Core(core.config)
                if core.closing.has_begun:
                    successor.closing.close(Closer())
                core._successors.append(successor)
            core = core._successors[0]
        return core

    async def get(self, scope: Scope, prefix: str, name: str) -> LockState:
        request = Request("GET", f"/v1/locks/{segment(prefix + label('name', name))}", "holders")
        request.shard = await self.cluster.shard_of(scope, prefix + name)
        return lock_of((await self.transport.call(scope, request)).body, prefix)

    async def shards(self, scope: Scope) -> list[str]:
        found = await self.cluster.shard_map(scope)
        return [each["name"] for each in found["shards"]] or ["main"]

    def watch(self, scope: Scope, plan: Plan[T]) -> Watch[T]:
        block(self.cluster.check(scope))
        return Watch(self.transport, scope, plan)

    async def reentered(
        self, scope: Scope, name: Names, wait: Duration | None, options: LockOptions
    ) -> BaseLease | None:
        names = names_of(name)
        if options.get("detachable"):
            raise BadRequest("a detachable lease cannot be reentrant")
        outer = _nesting.reentered(self.claims, names, body := acquire_body(names, options))
        if outer and self.remainders.by_key and outer.state == "held":
            await self.remainders.take_turn(scope, outer._hold, body, wait_of(wait)[0])
        return outer

    async def acquire(
        self, scope: Scope, name: Names, wait: Duration | None, options: LockOptions
    ) -> SessionHold:
        """Acquire a lease that is given up when nothing refers to `scope` any more."""
        names = names_of(name)
        body = acquire_body(names, options)
        seconds, is_chosen = wait_of(wait)
        if not options.get("within_transaction"):
            refuse_in_transaction(repr(names[0]))
        claim, began, hold = Claim(names, self.claims), _clock.now(), None
        claim.own_session = new_id() if options.get("detachable") else ""
        try:
            try:
                scope.check()
                if seconds:
                    _nesting.refuse_own_wait(self.claims, names, body)
                standby, remainders = Standby(seconds, is_chosen), self.remainders
                if remainders.by_key:
                    await remainders.let_ended_go(scope, names, body, began + self.config.timeout)
                hold = await self._acquire(scope, claim, body, standby)
            finally:
                self._settle(claim, hold)
        except BaseException as error:
            self._settle(claim, hold)  # A signal handler may have raised inside the `finally`.
            if not scope.process.is_inherited():
                self.config.report(Activity("acquire_failed", names[0], _since(began), error))
            raise
        if self.config.on_activity:
            self.config.report(Activity("acquired", names[0], _since(began)))
        return hold

    def _settle(self, claim: Claim, hold: SessionHold | None) -> None:
        """Let the later acquires of its names go on, now that this one has ended."""
        if hold is None and not self.scope.process.is_inherited():
            self.claims.remove(claim)
        if claim.own_session:
            self.sessions.let_go(claim.own_session)
        claim.place()
        self.transport.lanes.waiting.discard(claim)

    async def _acquire(
        self, scope: Scope, claim: Claim, body: Json, standby: Standby
    ) -> SessionHold:
        name, restarts = claim.names[0], 0
        while True:
            session, pending = None, None
            was_leaving = "owner" in body and self._is_leaving(body["owner"])
            try:
                earlier = self.claims.add(claim)
                if is_behind := bool(earlier) and standby.wait > 0:
                    await self._line_up(scope, claim, earlier)
                session = await self._session_for(scope, claim, body, is_behind)
                asked = body | {"request_id": new_id(), "session_id": session.id}
                asked["wait_ms"] = wait_ms = standby.wait_ms(session)
                pending = Pending(asked, claim, is_behind, _clock.now(), weakref.ref(scope))
                return await self._attempt(scope, session, pending)
            except HoldfastError as error:
                goes_on = standby.goes_on(error, pending)
                if session is None:
                    if not goes_on:
                        raise
                elif error.code == "SESSION_EXPIRED":
                    session.end("its session has ended", error.details)
                elif _blames_owner(error) and (was_leaving or self._is_leaving(body.get("owner"))):
                    # Asking without the owner would leave the new lease out of deadlock detection.
                    if _clock.now() >= standby.until:
                        reason = "an earlier lease of its owner has not ended yet"
                        raise WaitTimeout(f"{name!r} was not acquired in time: {reason}") from error
                elif error.code == "CROSS_SHARD" and "owner_shard" in error.details:
                    self.cluster.note(name, error.details["owner_shard"])
                elif (
                    error.details.get("field") == "wait_ms"
                    and not standby.has_own_limit
                    and 1 < wait_ms < WAIT_UNLIMITED_MS
                ):
                    session.lower_wait_max(wait_ms)
                    continue
                elif not goes_on and not (error.code == "WAIT_TIMEOUT" and standby.is_partial):
                    scope.check()
                    raise
                if _clock.now() > standby.until + self.config.timeout:
                    raise Unavailable(f"{name!r} was not acquired in time: {error}") from error
                self.transport.log.debug("queueing again for %s: %s", repr(name), error)
                self.transport.outages.warn("main", standby.limited_since, error)
            await scope.sleep_until(_clock.now() + backoff(restarts))
            restarts += 1
            # Until its cancel is answered, the next request could wait for the one before.
            while pending and session and _clock.now() < standby.until and session.has(pending):
                await scope.sleep_until(_clock.now() + backoff(restarts))

    def _is_leaving(self, owner: object) -> bool:
        """Return True if a lease of the owner will end while it waits, which no node can know."""
        return owner in self.remainders.by_key or any(
            owner in each.lost_owners.values() and not each.has_ended()
            for each in self.sessions.all()
        )

    async def _session_for(
        self, scope: Scope, claim: Claim, body: Json, is_behind: bool
    ) -> Session:
        name = claim.names[0]
        shard = self.cluster.known_shard(name) or await self.cluster.shard_of(scope, name)
        try:
            if claim.own_session:
                return await self.sessions.own(scope, shard, body.get("ttl_ms", 0), claim)
            ttl_ms = body.get("ttl_ms", claim.default_ttl_ms if is_behind else 0)
            return await self.sessions.choose(scope, shard, ttl_ms, is_behind)
        except BadRequest:
            self.cluster.forget()  # The shard was removed.
            raise

    async def _line_up(self, scope: Scope, claim: Claim, earlier: list[Claim]) -> None:
        """Wait until this process's earlier claims are queued, so that they keep their order."""
        self.transport.lanes.waiting.add(claim)
        until = _clock.now() + ATTEMPT_S
        for each in earlier:
            await scope.wait(each.signal, partial(getattr, each, "is_placed"), until)
            claim.default_ttl_ms = each.default_ttl_ms or claim.default_ttl_ms

    async def _attempt(self, scope: Scope, session: Session, pending: Pending) -> SessionHold:
        asked, sent_at = pending.asked, pending.since
        request = session.request("POST", "/v1/locks/{}/acquire", "held")
        request.subject = pending.claim.names[0]
        is_unlimited = asked["wait_ms"] == WAIT_UNLIMITED_MS
        request.wait_until = sent_at + (CENTURY_S if is_unlimited else asked["wait_ms"] / 1000)
        request.within = partial(_nesting.closest_name, pending.claim.names[0])
        try:
            session.expect(pending)
            latest = grant = await session.waits.decide(scope, request, pending)
            if "ttl_ms" not in asked:
                pending.claim.default_ttl_ms = grant["ttl_ms"]
            if outlives_session := grant["ttl_ms"] > session.ttl_ms:
                await session.lengthen(scope, grant["ttl_ms"])
            # A replayed lease may have ended, and after a wait little of a lease is provably left.
            is_old = _clock.now() - sent_at > (grant["expires_at"] - grant["cluster_time"]) / 3000
            if grant["replay"] or is_old or outlives_session:
                renewal = await session.renew_lease(scope, grant["lease_id"], {})
                latest, sent_at = renewal.body, renewal.sent_at
            hold = SessionHold(session, pending.claim, asked, grant, latest, sent_at)
            hold.caller = weakref.ref(scope)
            session.adopt(hold, scope)
            return hold
        except BaseException:
            if request.is_in_doubt and not pending.is_refused:
                session.cleanup.cancel_later(asked)
            else:
                session.pending.pop(asked["request_id"], None)
            raise


class CoreOwner:
    """The part of a client that the blocking and the asyncio calls share.

    Programs subclass `Client` and keep a `prefix` or `_prefix` there, so nothing reads those.
    """

    def __init__(self, first: Core, prefix: str = "") -> None:
        self._first, self._view_prefix = first, prefix

    def _in_view(self, name: Names) -> Names:
        """A relative name is checked by itself, so that no prefix can make a bad one valid."""
        return [self._view_prefix + each for each in names_of(name)] if self._view_prefix else name

    @property
    def _core(self) -> Core:
        return self._first.current()

    def __reduce__(self) -> NoReturn:
        raise TypeError("a Client cannot be pickled or copied; create one in each process")

    def _lose(self, lease_id: str, details: Json) -> None:
        """Mark a lease as lost, without asking the cluster. The test double uses this."""
        for session in self._core.sessions.all():
            session.disown(lease_id, details)


def _blames_owner(error: HoldfastError) -> bool:
    """The test double detects no deadlocks, and refuses the field of an owner that has a lock."""
    return error.code == "DEADLOCK" or error.details.get("field") == "owner"


def _since(began: float) -> float:
    return _clock.now() - began
