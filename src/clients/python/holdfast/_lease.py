"""A held lock. A lease that is lost or released never becomes held again."""

from __future__ import annotations

import math
import sys
import threading
import warnings
import weakref
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Literal, Self

from . import _blocks, _clock
from ._activity import Activity
from ._arguments import flag, plain_function, text
from ._claims import Claim
from ._config import log
from ._errors import ClientClosed, HoldfastError, Json, LeaseLost
from ._mutex import Gate, exclusive
from ._scope import PAUSE_MAX_S, Scope, block
from ._threads import Callback, Signal, listening

if TYPE_CHECKING:
    from ._session import Session

State = Literal["held", "lost", "released"]
ReleaseKind = Literal["", "unfinished", "unused"]


class Hold:
    """The state of a lease, which its session maintains. The session's lock protects it."""

    def __init__(
        self, session: Session, claim: Claim, asked: Json, grant: Json, latest: Json, sent_at: float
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
        self.blocks: list[_blocks.Block] = []
        """The `with` blocks of the lease. The last to end releases it."""
        self._on_lost: dict[Callback, None] = {}
        self.kind: ReleaseKind = "unfinished"
        self.was_taken = False
        """True if the release has found that the cluster had ended the lease by force."""
        self.caller: weakref.ref[Scope] | None = None
        """The scope of a call that must pass the lease on or release it before it ends."""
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
        return LeaseLost(
            f"the lease on {self.grant['name']!r} has ended: {self._reason}", self._details
        )

    def lose(self, reason: str, details: Json | None = None) -> None:
        if not self.session.scope.process.is_inherited():
            self._lose(reason, details or {})

    @exclusive
    def _lose(self, reason: str, details: Json) -> None:
        if self._state == "held":
            self._state, self._reason, self._details = "lost", reason, details
            self.announce_loss()

    def announce_loss(self) -> None:
        """Do what is left to do about a loss, if there was one. The caller holds the lock."""
        if self._state == "lost" and not self._is_announced:
            self.claim.claims.remove(self.claim)
            for callback in list(self._on_lost):
                callback()
                self._on_lost.pop(callback, None)
            self.session.cleanup.on_lost(self)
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

    def stop(self, kind: ReleaseKind) -> State:
        """Stop relying on the lease, and return the state that it had."""
        return state if (state := self.state()) != "held" else self._stop(kind)

    @exclusive
    def _stop(self, kind: ReleaseKind) -> State:
        if (state := self._state) == "held":
            self._state, self._reason, self.kind = "released", "it was released", kind
            self.claim.claims.remove(self.claim)
        return state


class _Lost(threading.Event):
    """It does not use the mutex of `Event`, which an interrupted `wait` could leave taken."""

    def __init__(self, hold: Hold) -> None:
        super().__init__()
        self._hold, self._signal, self._was_set = hold, Signal(), False
        hold.when_lost(self.set)

    def is_set(self) -> bool:
        return self._hold.state() == "lost"

    def set(self) -> None:
        self._was_set = True
        self._signal.notify()

    def clear(self) -> None:
        self._was_set = False

    def wait(self, timeout: float | None = None) -> bool:
        gate, left = Gate(), math.inf if timeout is None else timeout
        with listening(gate.open, [self._signal]):
            while left > 0 and not (self._was_set or self.is_set()):
                gate.wait(step := min(left, PAUSE_MAX_S))
                left -= step
        return self._was_set or self.is_set()


class BaseLease:
    """The base class of the blocking and the asyncio lease."""

    def __init__(self, source: Hold | BaseLease) -> None:
        """A lease that is made from another is a second view of it, for a reentrant block."""
        self._source = source
        self._hold: Hold = source if isinstance(source, Hold) else source._hold
        hold = self._hold
        self.name: str = hold.grant["name"]
        self.names: tuple[str, ...] = tuple(hold.grant["names"])
        self.token: int = hold.grant["fencing_token"]
        """The fencing token. Pass it to the guard of whatever you write to."""
        self.mode: Literal["exclusive", "shared", "semaphore"] = hold.grant["mode"]
        self.fencing: Literal["required", "best-effort"] = hold.grant["fencing"]
        self.shard = hold.session.shard

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name!r} token={self.token}>"

    @property
    def state(self) -> State:
        return self._hold.state()

    def remaining(self) -> float:
        """Return the seconds for which the lease is safe without another renewal."""
        return max(0, self._hold.deadline - _clock.now()) if self.state == "held" else 0

    def check(self) -> None:
        """Raise `LeaseLost` unless the lease is held. This reads the clock and sends nothing."""
        if self.state != "held":
            raise self._hold.error()

    def _enter(self) -> Self:
        self.check()
        self._hold.blocks.append(_blocks.begin(self))
        return self

    async def _exit(self, scope: Scope, error: BaseException | None) -> None:
        blocks = self._hold.blocks
        for each in [each for each in blocks if each.lease is self]:
            blocks.remove(each)
            each.end()
        try:
            if not blocks or self.state == "lost":
                await self._release(scope, False)
        except LeaseLost as lost:
            if error is None:
                raise
            if not isinstance(error, LeaseLost):
                error.add_note(str(lost))
        except HoldfastError as failure:
            log.warning("the release of %r is not confirmed yet: %s", self.name, failure)

    async def _release(self, scope: Scope, unfinished: bool) -> None:
        hold, cleanup = self._hold, self._hold.session.cleanup
        kind: ReleaseKind = "unfinished" if flag("unfinished", unfinished) else ""
        if hold.state() == "held":
            hold.caller = weakref.ref(scope)
        if (state := hold.stop(kind)) == "lost":
            raise hold.error()
        try:
            if state == "held":
                activity = Activity("released", hold.name, _clock.now() - hold.since)
                hold.session.transport.config.report(activity)
                await cleanup.release(scope, hold.id, hold.asked, kind)
                hold.caller = None
        except LeaseLost as error:
            # The work ended before the safe deadline, so an expiry since then did not affect it.
            if error.details.get("cause") not in ("expired", "session_expired", "max_hold"):
                hold.was_taken = True
                raise
        except ClientClosed:
            pass  # The lease ends with its session.
        except BaseException:
            cleanup.give_up(hold)
            raise

    async def _proclaim(self, scope: Scope, value: str) -> None:
        body = {"metadata": text("value", value)}
        self.check()
        await self._hold.session.verify(scope, self._hold, body)

    def __del__(self, is_finalizing: Callback = sys.is_finalizing) -> None:
        """A finalizer can run anywhere, so this takes no lock."""
        if is_finalizing():
            return
        hold = self.__dict__.get("_source")
        if (
            isinstance(hold, Hold)
            and hold._state == "held"
            and not hold.caller
            and not hold.session.has_ended()
        ):
            message = f"{self!r} was dropped, and stays held until its client is closed"
            warnings.warn(message, ResourceWarning, stacklevel=2, source=self)


class Lease(BaseLease):
    """A held lock, which the client renews until it is released. `with` releases it."""

    def __init__(self, source: Hold | BaseLease) -> None:
        super().__init__(source)
        self.lost: threading.Event = source.lost if isinstance(source, Lease) else _Lost(self._hold)
        """This event is set when the lease is lost or the client closes, but not by a release."""

    def release(self, *, unfinished: bool = False) -> None:
        """Give the lock up, and raise `LeaseLost` if it was lost before.

        With `unfinished`, the lock delay follows. If the cluster cannot be reached, this raises
        `Unavailable` and the release goes on in the background. A second release does nothing.
        """
        block(self._release(Scope(self._hold.session.scope), unfinished))

    def on_lost(self, callback: Callable[[LeaseLost], object]) -> None:
        """Call `callback` with the reason, in a thread of its own, if the lease is or gets lost."""
        plain_function("the callback", callback)
        hold = self._hold
        hold.state()
        hold.when_lost(lambda: hold.session.cleanup.notify(lambda: callback(hold.error())))

    def __enter__(self) -> Self:
        return self._enter()

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        block(self._exit(Scope(self._hold.session.scope), error))


class Leadership(Lease):
    """The lease of an election's leader. Release it to resign."""

    def proclaim(self, value: str) -> None:
        """Change the value that readers of the election see."""
        block(self._proclaim(Scope(self._hold.session.scope), value))
