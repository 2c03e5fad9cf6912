"""A held lock. A lease that is lost or released never becomes held again."""

from __future__ import annotations

import math
import sys
import threading
import warnings
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING, Literal, Self

from . import _blocks, _clock
from ._activity import Activity
from ._arguments import flag, plain_function, text
from ._claims import Claim
from ._config import log
from ._errors import ClientClosed, HoldfastError, Json, LeaseLost, Unavailable
from ._mutex import Gate, exclusive
from ._scope import PAUSE_MAX_S, Scope, block
from ._threads import Callback, Signal, listening

if TYPE_CHECKING:
    from ._session import Session

State = Literal["held", "lost", "released"]
ReleaseKind = Literal["", "unfinished", "unused"]


def _ended(name: str, reason: str, details: Json | None = None) -> LeaseLost:
    return LeaseLost(f"the lease on {name!r} has ended: {reason}", details)


class Hold:
    """The state of a lease, which its session maintains. The session's lock protects it.

    Invariant: a release gives the lock up only when `blocks` is empty. For example, a helper enters
    a reentrant block and releases its lease. That removes only the helper's block, so the caller's
    block keeps the lock, and gives it up at its own end.
    """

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
        """The `with` blocks that share the lease. The last to end releases it."""
        self.is_unfinished = False
        """True once any share was released as unfinished. The lock delay then follows the last."""
        self._on_lost: dict[Callback, None] = {}
        self.kind: ReleaseKind = "unfinished"
        self.was_taken = False
        """True if the release has found that the cluster had ended the lease by force."""
        self.was_cut_off = False
        """True if the release has reached no node, or only after the lease had expired."""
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
        return _ended(self.grant["name"], self._reason, self._details)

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

    @exclusive
    def join(self, block: _blocks.Block) -> None:
        """Give a block a share. Another thread may have released the last one just now."""
        if self.state() != "held":
            block.end()
            raise self.error()
        self.blocks.append(block)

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
        if self._state == "released" or self.blocks:
            return False
        self.caller = weakref.ref(scope)
        self.stop()
        return True

    @exclusive
    def stop(self) -> None:
        """Stop relying on the lease."""
        if self._state == "held":
            kind: ReleaseKind = "unfinished" if self.is_unfinished else ""
            self._state, self._reason, self.kind = "released", "it was released", kind
        self.claim.claims.remove(self.claim)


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
                gate.wait(step := min(left, self._hold.unwatched_s() or PAUSE_MAX_S))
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
        self._has_left = False
        """True if this view was released while another block shared the lease."""
        self._withdrawals: list[Callback] = []

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name!r} token={self.token}>"

    @property
    def state(self) -> State:
        if self._has_left:
            return "released"
        return self._hold.state()

    def remaining(self) -> float:
        """Return the seconds for which the lease is safe without another renewal."""
        return max(0, self._hold.deadline - _clock.now()) if self.state == "held" else 0

    def check(self) -> None:
        """Raise `LeaseLost` unless the lease is held. This reads the clock and sends nothing."""
        if self.state != "held":
            raise _ended(self.name, "it was released") if self._has_left else self._hold.error()

    def _on_lost(self, callback: Callback) -> None:
        if self.state != "released":
            self._withdrawals.append(self._hold.when_lost(callback))

    @contextmanager
    def _sharing(self) -> Iterator[None]:
        """Enclose the `with` statement of a reentrant block."""
        # The block may outlast the outer one. Without this reference, it would look abandoned.
        _outer_scope = self._hold.caller and self._hold.caller()
        try:
            yield
        finally:
            self._hold.leave(self)  # A signal handler may have raised inside `__exit__`.

    def _enter(self) -> Self:
        self.check()
        self._hold.join(_blocks.begin(self))
        return self

    async def _exit(self, scope: Scope, error: BaseException | None) -> None:
        self._hold.leave(self)
        try:
            if self._is_held():
                await self._release_if_last(scope)
        except LeaseLost as lost:
            if error is None:
                raise
            if not isinstance(error, LeaseLost):
                error.add_note(str(lost))
        except HoldfastError as failure:
            log.warning("the release of %r is not confirmed yet: %s", self.name, failure)

    def _is_held(self) -> bool:
        """Return False after a release, and raise after a loss."""
        if (state := self.state) == "lost":
            raise self._hold.error()
        return state == "held"

    async def _release(self, scope: Scope, unfinished: bool) -> None:
        unfinished = flag("unfinished", unfinished)
        if not self._is_held():
            return
        if unfinished:
            self._hold.is_unfinished = True
        self._hold.leave(self)
        if not await self._release_if_last(scope):
            self._has_left = True
            for withdraw in self._withdrawals:
                withdraw()

    async def _release_if_last(self, scope: Scope) -> bool:
        hold, cleanup = self._hold, self._hold.session.cleanup
        if not hold.stop_unless_shared(scope):
            return False
        assert not hold.blocks, "a block has joined a released lease"
        try:
            activity = Activity("released", hold.name, _clock.now() - hold.since)
            hold.session.transport.config.report(activity)
            await cleanup.release(scope, hold.id, hold.asked, hold.kind)
            hold.caller = None
        except LeaseLost as error:
            # The work ended before the safe deadline, so an expiry since then did not affect it.
            if error.details.get("cause") not in ("expired", "session_expired", "max_hold"):
                hold.was_taken = True
                raise
            hold.was_cut_off = True
        except ClientClosed:
            pass  # The lease ends with its session.
        except BaseException as error:
            hold.was_cut_off = isinstance(error, Unavailable)
            cleanup.give_up(hold)
            raise
        return True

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
        While another reentrant block shares the lease, this ends only the share of this one.
        """
        block(self._release(Scope(self._hold.session.scope), unfinished))

    def on_lost(self, callback: Callable[[LeaseLost], object]) -> None:
        """Call `callback` with the reason, in a thread of its own, if the lease is or gets lost."""
        plain_function("the callback", callback)
        hold = self._hold
        self._on_lost(lambda: hold.session.cleanup.notify(lambda: callback(hold.error())))

    def __enter__(self) -> Self:
        return self._enter()

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        block(self._exit(Scope(self._hold.session.scope), error))


class Leadership(Lease):
    """The lease of an election's leader. Release it to resign."""

    def proclaim(self, value: str) -> None:
        """Change the value that readers of the election see."""
        block(self._proclaim(Scope(self._hold.session.scope), value))
