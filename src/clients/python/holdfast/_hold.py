"""The state of a lease. One that is lost or released never becomes held again."""

from __future__ import annotations

import itertools
import threading
import weakref
from contextlib import suppress
from functools import partial
from typing import Literal, Protocol

from . import _clock
from ._blocks import Block
from ._claims import Claim
from ._errors import Json, LeaseLost
from ._mutex import exclusive
from ._scope import Scope
from ._threads import Callback

State = Literal["held", "lost", "released"]
ReleaseKind = Literal["", "unfinished", "unused"]


def lease_ended(name: str, reason: str, details: Json | None = None) -> LeaseLost:
    return LeaseLost(f"the lease on {name!r} has ended: {reason}", details)


class Keeper(Protocol):
    """What a lease needs of its session."""

    lock: threading.RLock
    scope: Scope
    fault: str
    has_thread: bool
    kept: set[Hold]
    unannounced: set[Hold]

    def on_lost(self, hold: Hold) -> None: ...


class Hold:
    """The state of a lease, which its session maintains. The session's lock protects it.

    Invariant: a release gives the lock up only when `work()` is empty. For example, a helper enters
    a reentrant block and releases its lease. That removes only the helper's block, so the caller's
    block keeps the lock, and gives it up at its own end.
    """

    def __init__(
        self, session: Keeper, claim: Claim, asked: Json, grant: Json, latest: Json, sent_at: float
    ) -> None:
        """`latest` is the grant or a renewal of it, whose request was sent at `sent_at`."""
        self.session, self.claim, self.asked, self.grant = session, claim, asked, grant
        self.lock = session.lock
        self.name, self.since = claim.names[0], _clock.now()
        self.id: str = grant["lease_id"]
        self.renewed_at = sent_at
        """The acquire, or the newest renewal that succeeded, was sent at this local time."""
        self.expires_at: int = latest["expires_at"]
        """The cluster ends the lease at this cluster time, in ms."""
        self.deadline = _clock.safe_deadline(sent_at, self.expires_at - latest["cluster_time"])
        """The lease counts as lost from this local time, which precedes its expiry."""
        self.blocks: list[Block] = []
        """The `with` blocks that share the lease. The last to end releases it."""
        self.is_unfinished = False
        """True once any share was released as unfinished. The lock delay then follows the last."""
        self.is_of_lead = False
        """True if its work never ends by itself, so that a drain does not wait for it."""
        self._on_lost: dict[Callback, None] = {}
        self.kind: ReleaseKind = "unfinished"
        self.was_taken = False
        """True if the release has found that the cluster had ended the lease by force."""
        self.was_cut_off = False
        """True if the release has reached no node, or only after the lease had expired."""
        self.caller: weakref.ref[Scope] | None = None
        """The scope of a call that must pass the lease on or release it before it ends."""
        self.proclaims = itertools.count(1)
        self.is_plain = False
        """True once the program has got it outside a block, so that unseen work may rely on it."""
        self._state: State = "held"
        self._reason = "it belongs to the parent process"
        self._details: Json = {}
        self._is_announced = False

    def state(self) -> State:
        """Read the clock, so that a process that was paused never sees a stale "held"."""
        if self.session.scope.process.is_inherited():
            return "lost"
        if self._state == "held" and _clock.now() < self.deadline:
            return "held"
        return self._settled_state()

    @exclusive
    def _settled_state(self) -> State:
        if self._state == "held" and _clock.now() >= self.deadline:
            late = f"it was not renewed in time ({self.session.fault})"
            is_at_limit = self.expires_at == self._limited(self.expires_at + 1)
            self.lose("it reached its maximum hold" if is_at_limit else late)
        return self._state

    def unwatched_s(self) -> float:
        """Return when to call `state` if no thread would notice the deadline, or else 0."""
        is_watched = self.session.has_thread or self._state != "held"
        return 0 if is_watched else max(0.001, self.deadline - _clock.now())

    def _limited(self, expires_at: int) -> int:
        hold_ms: int = self.grant["hold_ms_max"]
        return min(expires_at, self.grant["cluster_time"] + hold_ms) if hold_ms else expires_at

    def extend(self, renewal: Json, sent_at: float) -> None:
        """Apply a renewal of the session. It revives no lease, neither here nor in the cluster."""
        at = renewal["cluster_time"]
        expires_at = self._limited(min(renewal["expires_at"], at + self.grant["ttl_ms"]))
        self.renewed_at = max(self.renewed_at, sent_at)
        if self.state() == "held" and at < self.expires_at < expires_at:
            self.expires_at = expires_at
            self.deadline = max(self.deadline, _clock.safe_deadline(sent_at, expires_at - at))

    def error(self) -> LeaseLost:
        return lease_ended(self.grant["name"], self._reason, self._details)

    def lose(self, reason: str, details: Json | None = None) -> None:
        if not self.session.scope.process.is_inherited():
            self._lose(reason, details or {})

    @exclusive
    def _lose(self, reason: str, details: Json) -> None:
        if self._state == "held":
            self.session.unannounced.add(self)
            self._state, self._reason, self._details = "lost", reason, details
            self.announce_loss()
            self.session.unannounced.discard(self)

    def announce_loss(self) -> None:
        """Do what is left to do about a loss, if there was one. The caller holds the lock."""
        if self._state == "lost" and not self._is_announced:
            self.claim.claims.remove(self.claim)
            for callback in list(self._on_lost):
                callback()
                self._on_lost.pop(callback, None)
            self.session.on_lost(self)
            self._is_announced = True

    def when_lost(self, callback: Callback) -> Callback:
        """Run the callback once, perhaps at once. It must not block. The result withdraws it."""
        if self.session.scope.process.is_inherited() or not self._subscribe(callback):
            callback()
        return partial(self._on_lost.pop, callback, None)

    @exclusive
    def _subscribe(self, callback: Callback) -> bool:
        if self._state != "lost":
            self._on_lost[callback] = None
        return self._state != "lost"

    @exclusive
    def hand_over(self, scope: Scope) -> None:
        """Leave the release to the program, unless a close or a loss has come first."""
        self.is_plain = True  # This comes first, since a signal handler may close the client.
        if self.state() != "held" and self not in self.session.kept:
            scope.check()
            raise self.error()
        self.caller = None

    @exclusive
    def join(self, block: Block) -> None:
        """Give a block a share. Another thread may have released the last one just now."""
        self.blocks.append(block)  # This comes first, since a signal handler may close the client.
        if self.state() != "held":
            self.blocks.remove(block)
            block.end()
            raise self.error()

    @exclusive
    def extend_work(self, block: Block) -> bool:
        """Add a block for work that has begun earlier. Return False if the lock is given up."""
        if is_taken := self.state() == "held" or self in self.session.kept:
            self.blocks.append(block)
        return is_taken

    def work(self) -> list[Block]:
        """Return the blocks that may rely on the lease."""
        return [e for e in self.blocks.copy() if not e.was_skipped()] if self.blocks else []

    def is_abandoned(self) -> bool:
        """Return True if no work relies on the lease, and the call that must release it is gone."""
        caller = self.caller
        was_skipped = self._state == "held" and any(e.was_skipped() for e in self.blocks.copy())
        is_gone = not caller() if caller else was_skipped
        return is_gone and not self.work() and self.caller is caller

    def leave(self, lease: object) -> None:
        """End the blocks of one view of the lease."""
        for each in [each for each in self.blocks.copy() if each.lease is lease]:
            with suppress(ValueError):  # Another thread was first.
                self.blocks.remove(each)
            each.end()

    @exclusive
    def stop_unless_shared(self, scope: Scope) -> bool:
        """Return True if the caller must now send the release."""
        if self.state() == "lost":
            raise self.error()
        if self._state == "released" or self.work():
            return False
        self.caller = weakref.ref(scope)
        self._stop()
        return True

    @exclusive
    def stop(self) -> None:
        """Stop relying on the lease."""
        self._stop()

    def _stop(self) -> None:
        if self._state == "held":
            kind: ReleaseKind = "unfinished" if self.is_unfinished else ""
            self._state, self._reason, self.kind = "released", "it was released", kind
        self.claim.claims.remove(self.claim)
