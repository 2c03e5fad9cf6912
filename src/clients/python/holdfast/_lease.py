"""A held lock, as its caller sees it."""

from __future__ import annotations

import math
import sys
import threading
import warnings
from collections.abc import Callable, Collection
from contextlib import suppress
from functools import partial
from typing import Literal, Self

from . import _blocks, _clock, _offload
from ._activity import Activity
from ._arguments import flag, plain_function, text
from ._blocks import Block
from ._config import log
from ._errors import (
    BadRequest,
    ClientClosed,
    HoldfastError,
    LeaseLost,
    Unavailable,
    forget_nested_work,
)
from ._hold import Hold, State, lease_ended
from ._lazy import lazy
from ._mutex import Gate
from ._remainder import REMAINDERS, remainder_of
from ._scope import PAUSE_MAX_S, Job, Scope, block
from ._session import SessionHold
from ._threads import Callback, Signal, listening
from ._views import relative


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

    def __init__(self, source: SessionHold | BaseLease, prefix: str = "") -> None:
        """A lease that is made from another is a second view of it, for a reentrant block."""
        self._source = source
        self._hold: SessionHold = source if isinstance(source, Hold) else source._hold
        hold = self._hold
        self.name: str = hold.grant["name"]
        self.names: tuple[str, ...] = tuple(hold.grant["names"])
        self.relative_names: tuple[str, ...] = (
            tuple(relative(prefix, each) for each in self.names) if prefix else self.names
        )
        self.relative_name = self.relative_names[0]
        """`name` without the prefix of the namespace that returned this lease."""
        self.token: int = hold.grant["fencing_token"]
        """The fencing token. Pass it to the guard of whatever you write to."""
        self.mode: Literal["exclusive", "shared", "semaphore"] = hold.grant["mode"]
        self.fencing: Literal["required", "best-effort"] = hold.grant["fencing"]
        self.shard = hold.session.shard
        self._has_left = False
        """True if this view was released while another block shared the lease."""
        self._withdrawals: list[Callback] = []
        self._mark = _offload.watch()
        self._other_marks: list[_offload.Mark] = []
        """These keep watching the other tasks that may work under the lease."""

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name!r} token={self.token}>"

    @property
    def state(self) -> State:
        """One of "held", "lost" and "released". The last two are final. This reads the clock."""
        if self._has_left:
            return "released"
        return self._hold.state()

    def remaining(self) -> float:
        """Return the seconds for which the lease is safe without another renewal."""
        return max(0, self._hold.deadline - _clock.now()) if self.state == "held" else 0

    def check(self) -> None:
        """Raise `LeaseLost` unless the lease is held. This reads the clock and sends nothing."""
        if self._has_left:
            raise lease_ended(self.name, "it was released")
        if self.state != "held":
            raise self._hold.error()

    def _on_lost(self, callback: Callback) -> None:
        if self.state != "released":
            self._withdrawals.append(self._hold.when_lost(callback))

    def _enter(self, cancels: bool = False) -> Block:
        self.check()
        if self._mark.line:
            self._other_marks.append(_offload.watch())
        entered = _blocks.begin(self)
        try:
            if cancels and entered.task is not None:
                entered.may_outlive = not entered.is_in_generator()
            self._hold.join(entered)
        except BaseException:
            if entered not in self._hold.blocks:
                entered.end()  # A signal handler has raised, and no exit would find this block.
            raise
        return entered

    def _leave_behind(self, error: BaseException | None, futures: Collection[object] = ()) -> None:
        """Give a share of the lease to the work that goes on. Call this before leaving it."""
        hold = self._hold
        if (remainder := remainder_of(hold, self._mark, error, futures)) and not self._has_left:
            share, caller = BaseLease(self), hold.caller
            remainder.exit = Job(partial(share._exit_late, caller and caller()))
            if hold.extend_work(Block(share, None, None, thread=0, may_outlive=True)):
                try:
                    REMAINDERS[hold.claim.claims].add(remainder)
                except RuntimeError:
                    hold.lose("no thread can be started to wait for its work")
                except BaseException:  # A signal handler has raised.
                    REMAINDERS[hold.claim.claims].add(remainder)
                    raise

    def _exit_late(self, caller: object) -> None:
        """`caller` is only kept alive, so that the lease is not released as abandoned first."""
        with suppress(LeaseLost):
            block(self._leave(Scope(self._hold.session.scope), None))

    async def _exit(self, scope: Scope, error: BaseException | None) -> None:
        self._leave_behind(error)
        await self._leave(scope, error)

    async def _leave(self, scope: Scope, error: BaseException | None) -> None:
        self._hold.leave(self)
        forget_nested_work(error)
        try:
            if self._is_held():
                await self._release_if_last(scope)
        except LeaseLost as lost:
            await self._hold.session.cleanup.release_kept(scope, self._hold)
            if error is None:
                lost.work_returned = True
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
        if self.state == "released":
            return
        if unfinished:
            self._hold.is_unfinished = True
        self._leave_behind(sys.exception())
        self._hold.leave(self)
        try:
            if not self._is_held() or await self._release_if_last(scope):
                return
        except LeaseLost:
            await self._hold.session.cleanup.release_kept(scope, self._hold)
            raise
        self._has_left = True
        for withdraw in self._withdrawals:
            withdraw()

    async def _release_if_last(self, scope: Scope) -> bool:
        hold, cleanup = self._hold, self._hold.session.cleanup
        if not hold.stop_unless_shared(scope):
            return False
        assert not hold.work(), "a block has joined a released lease"
        try:
            if (config := hold.session.transport.config).on_activity:
                config.report(Activity("released", hold.name, _clock.now() - hold.since))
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

    async def _detach(self, scope: Scope) -> str:
        hold, session = self._hold, self._hold.session
        if not session.is_own:
            raise BadRequest(f"to detach the lease on {self.name!r}, acquire it as detachable")
        self.check()
        # Only the lease's own renewal reports a forced release.
        with suppress(LeaseLost, ClientClosed):
            await session.renew_now(scope)
        await session.verify(scope, hold, {})
        ticket = session.detach(hold, self)
        session.transport.config.report(Activity("released", hold.name, _clock.now() - hold.since))
        return ticket

    async def _proclaim(self, scope: Scope, value: str) -> None:
        body = {"metadata": text("value", value)}
        self.check()
        hold = self._hold
        # Changes are numbered, so that a delayed retry cannot overwrite a newer value.
        order = next(hold.proclaims)
        try:
            await hold.session.verify(scope, hold, body | {"metadata_order": order})
        except HoldfastError as error:
            if error.code not in ("BAD_REQUEST", "UNSUPPORTED_VERSION"):
                raise
            await hold.session.verify(scope, hold, body)  # A cluster below level 13 has no order.

    def __del__(self, is_finalizing: Callback = sys.is_finalizing) -> None:
        """A finalizer can run anywhere, so this takes no lock."""
        if is_finalizing():
            return
        hold = self.__dict__.get("_source")
        if (
            isinstance(hold, SessionHold)
            and hold._state == "held"
            and not hold.caller
            and not hold.session.has_ended()
        ):
            message = f"{self!r} was dropped without a release, so its lock stays taken"
            warnings.warn(message, ResourceWarning, stacklevel=2, source=self)


class Lease(BaseLease):
    """A held lock, which the client renews until it is released. `with` releases it.

    It has the attributes `name`, `names`, `relative_name`, `relative_names`, `token`, `mode`,
    `fencing`, `shard` and `state`. `lost` is an event that is set at a loss.
    """

    @lazy
    def lost(self) -> threading.Event:
        """This event is set when the lease is lost or the client closes, but not by a release."""
        return self._source.lost if isinstance(self._source, Lease) else _Lost(self._hold)

    def release(self, *, unfinished: bool = False) -> None:
        """Give the lock up, and raise `LeaseLost` if it was lost before.

        With `unfinished`, the lock delay follows. If the cluster cannot be reached, this raises
        `Unavailable` and the release goes on in the background. A second release does nothing.
        After a close it raises `LeaseLost` too, but frees the lock.
        While another reentrant block shares the lease, this ends only the share of this one.
        """
        block(self._release(Scope(self._hold.session.scope), unfinished))

    def detach(self) -> str:
        """Renew a `detachable` lease, and leave it to another process.

        This returns the ticket for `Client.resume`, which is a secret. The lease then counts as
        released here, but keeps its lock for one TTL. After an error, nothing was passed on.
        """
        return block(self._detach(Scope(self._hold.session.scope)))

    def on_lost(self, callback: Callable[[LeaseLost], object]) -> None:
        """Call `callback` with the reason, in a thread of its own, if the lease is or gets lost."""
        plain_function("the callback", callback)
        hold = self._hold
        self._on_lost(lambda: hold.session.cleanup.notify(lambda: callback(hold.error())))

    def __enter__(self) -> Self:
        session = self._hold.session
        try:
            self._enter()
        except LeaseLost:  # The block does not run, so this is its end.
            block(session.cleanup.release_kept(Scope(session.scope), self._hold))
            raise
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        block(self._exit(Scope(self._hold.session.scope), error))


class Leadership(Lease):
    """The lease of an election's leader. Release it to resign."""

    def proclaim(self, value: str) -> None:
        """Change the value that readers of the election see."""
        block(self._proclaim(Scope(self._hold.session.scope), value))
