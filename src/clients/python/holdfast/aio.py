"""The client for asyncio. Its calls are those of `holdfast.Client`.

A task waits for a lock in its event loop, without a thread or a connection of its own. Renewals run
in a thread, so a blocked event loop does not cost a lease.
"""

import asyncio
from collections.abc import Awaitable, Callable, Generator
from contextlib import AbstractAsyncContextManager
from functools import cached_property
from itertools import islice
from types import TracebackType
from typing import Any, Generic, Literal, Self, TypeVar, Unpack, cast

from . import _arguments as check
from . import _clock, _tickets, _watch
from ._arguments import DEFAULT_WAIT, ELECTION_WAIT, Duration, LockOptions, Names
from ._cancelling import Cancelling
from ._closing import Closer
from ._config import ClientOptions, Config, Endpoints
from ._core import Core, CoreOwner
from ._decorate import F, Naming, Wrapping, name_maker
from ._elections import stands_again
from ._errors import BadRequest, HoldfastError, Json, LeaseLost, LockBusy
from ._hold import Hold
from ._lazy import lazy
from ._lease import BaseLease
from ._loops import in_loop
from ._marking import marks_its_caller
from ._results import covered
from ._scope import Scope, current_task
from ._session import SessionHold
from ._statement import Manager, exit_method
from ._tasks import TaskScope, in_thread
from ._transport import BACKOFF_MAX_S
from ._views import Event, Leader, LockState
from ._watch import Plan, election_watch, lock_watch, prefix_watch

__all__ = ["Client", "Leadership", "Lease", "Namespace", "Watch"]

T = TypeVar("T")
L = TypeVar("L", bound="Lease")


class _Lost(asyncio.Event):
    def __init__(self, hold: Hold, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__()
        self._hold = hold
        hold.when_lost(lambda: in_loop(loop, self.set))

    def is_set(self) -> bool:
        return self._hold.state() == "lost"

    async def wait(self) -> Literal[True]:
        return self.is_set() or await super().wait()


def _watch_deadline(hold: Hold) -> None:
    """Notice a loss in the event loop while the session has no thread."""
    if (seconds := hold.unwatched_s()) and hold.state() != "lost":
        asyncio.get_running_loop().call_later(seconds, _watch_deadline, hold)


class Lease(BaseLease):
    """A held lock. `async with` releases it, and is cancelled if the lease is lost."""

    def __init__(self, source: SessionHold | BaseLease, prefix: str = "") -> None:
        super().__init__(source, prefix)
        self._loop = asyncio.get_running_loop()
        self._cancels = True
        self._cancellings: dict[object, list[Cancelling]] = {}
        """For each task, what cancels each of its open blocks at a loss."""
        if source is self._hold:
            _watch_deadline(self._hold)

    @lazy
    def lost(self) -> asyncio.Event:
        source = self._source
        return source.lost if isinstance(source, Lease) else _Lost(self._hold, self._loop)

    def _scope(self) -> TaskScope:
        session = self._hold.session
        return TaskScope(session.scope, session.transport.workers)

    async def release(self, *, unfinished: bool = False) -> None:
        """Give the lock up. See `holdfast.Lease.release`."""
        scope = self._scope()
        await scope.call(self._release(scope, unfinished))

    async def detach(self) -> str:
        """Return a ticket for another process. See `holdfast.Lease.detach`."""
        scope = self._scope()
        return await scope.call(self._detach(scope))

    def on_lost(self, callback: Callable[[LeaseLost], object]) -> None:
        """Call `callback` with the reason, in this event loop, if the lease is or gets lost."""
        check.plain_function("the callback", callback)
        hold, loop = self._hold, asyncio.get_running_loop()
        self._on_lost(lambda: in_loop(loop, lambda: callback(hold.error())))

    async def __aenter__(self) -> Self:
        try:
            entered = self._enter(self._cancels)
        except LeaseLost:  # The block does not run, so this is its end.
            scope = self._scope()
            await scope.call(self._hold.session.cleanup.release_kept(scope, self._hold))
            raise
        if entered.may_outlive:
            self._cancellings.setdefault(entered.task, []).append(Cancelling(self._hold, entered))
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if isinstance(error, GeneratorExit) and current_task() is None:
            self._hold.leave(self)
            return  # The task is being collected, and cannot wait.
        scope, lost = self._scope(), None
        for cancelling in reversed(self._cancellings.pop(current_task(), [])):
            lost = cancelling.end(error)
        await scope.call(self._exit(scope, lost or error))
        if lost:
            raise lost from error


class Leadership(Lease):
    """The lease of an election's leader. Release it to resign."""

    async def proclaim(self, value: str) -> None:
        """Change the value that readers of the election see."""
        scope = self._scope()
        await scope.call(self._proclaim(scope, value))


class Watch(Generic[T]):
    """An asynchronous iterator, which reads in a thread. Cancelling a read loses no event."""

    def __init__(self, watch: _watch.Watch[T]) -> None:
        self._watch = watch
        self._reading: asyncio.Future[list[T]] | None = None

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        if self._reading is None:
            self._reading = in_thread(lambda: list(islice(self._watch, 1)))
        reading = self._reading
        await asyncio.wait([reading])
        self._reading = None
        for item in reading.result():
            return item
        raise StopAsyncIteration

    async def close(self) -> None:
        """End the iteration."""
        self._watch.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class _Opening(Generic[T]):
    """A watch that starts when you await it, or enter it with `async with`."""

    def __init__(self, client: "Namespace", plan: Callable[[], Plan[T]]) -> None:
        self._client, self._plan = client, plan

    def __await__(self) -> Generator[object, None, Watch[T]]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Watch[T]:
        core, plan = self._client._client._core, self._plan()
        scope = Scope(core.scope)
        try:
            self._watch = Watch(await in_thread(lambda: core.watch(scope, plan)))
        except asyncio.CancelledError:
            scope.cancel()
            raise
        return self._watch

    async def __aexit__(self, *exception: object) -> None:
        await self._watch.close()


class Lock(Manager, AbstractAsyncContextManager[Lease]):
    """What `Client.lock` returns: a context manager, which can also decorate a function."""

    def __init__(self, client: "Namespace", name: Names, terms: dict[str, Any]) -> None:
        self._client, self._name, self._terms = client, name, terms

    async def __aenter__(self) -> Lease:
        self._use()
        client, terms = self._client._client, self._terms
        cancels = check.flag("cancel_on_loss", terms.get("cancel_on_loss"), default=True)
        core, name, options = client._core, client._in_view(self._name), terms["options"]
        outer = None
        if check.flag("reentrant", terms["reentrant"]):
            outer = await core.reentered(self._client._scope(), name, terms["wait"], options)
        scope = self._client._acquiring()  # Until it has a block, the lease ends with this.
        acquired = (
            outer if outer else await scope.call(core.acquire(scope, name, terms["wait"], options))
        )
        lease = Lease(acquired, client._view_prefix)
        lease._cancels = cancels
        try:
            self._begin(lease)
            return await lease.__aenter__()
        except BaseException:
            self._end()
            raise

    @exit_method
    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        try:
            if isinstance(self._lease, Lease):
                await self._lease.__aexit__(kind, error, traceback)
        finally:
            self._end()

    def __call__(self, function: F) -> F:
        wrapping = Wrapping(function, lambda *_, **__: self._name)
        return cast(F, self._client._wrap(wrapping, self._terms))


class Namespace:
    """The locks under a prefix. See `holdfast.Namespace`."""

    _client: CoreOwner

    @classmethod
    def _over(cls, blocking: CoreOwner) -> Self:
        client = object.__new__(cls)
        client._client = blocking
        return client

    def _scope(self) -> TaskScope:
        core = self._client._core
        return TaskScope(core.scope, core.transport.workers)

    def _acquiring(self) -> TaskScope:
        core = self._client._core
        return TaskScope(core.acquiring, core.transport.workers)

    @cached_property
    def prefix(self) -> str:
        """What is put before every name. It is empty for a client."""
        return self._client._view_prefix

    def namespace(self, prefix: str) -> "Namespace":
        """Return a view that puts `prefix` before every name, with no separator."""
        return Namespace._over(
            CoreOwner(self._client._first, check.prefixed(self._client._view_prefix, prefix))
        )

    def lock(
        self,
        name: Names,
        *,
        wait: Duration | None = DEFAULT_WAIT,
        reentrant: bool = False,
        cancel_on_loss: bool = True,
        **options: Unpack[LockOptions],
    ) -> Lock:
        """A loss cancels the block, which then raises `LeaseLost`, unless it is in a generator.

        `cancel_on_loss=False` lets the block go on. See `holdfast.Client.lock`.
        """
        terms = {"wait": wait, "reentrant": reentrant, "cancel_on_loss": cancel_on_loss}
        return Lock(self, name, terms | {"options": options})

    def locked(
        self,
        name: Naming,
        *,
        wait: Duration | None = DEFAULT_WAIT,
        skip_if_busy: bool = False,
        reentrant: bool = False,
        cancel_on_loss: bool = True,
        **options: Unpack[LockOptions],
    ) -> Callable[[F], F]:
        """Return a decorator that holds a lock as `lock` does. See `holdfast.Client.locked`."""
        wait = check.decorator_wait(wait, skip_if_busy, options)
        terms: dict[str, Any] = {"wait": wait, "reentrant": reentrant, "options": options}
        terms["cancel_on_loss"] = cancel_on_loss

        def decorate(function: F) -> F:
            wrapping = Wrapping(function, name_maker(name, function), skip_if_busy, True)
            return cast(F, self._wrap(wrapping, terms))

        return decorate

    def _wrap(self, wrapping: Wrapping, terms: dict[str, Any]) -> object:
        return wrapping.in_task(lambda name: Lock(self, name, terms)._enclosed())

    async def _lease(
        self, kind: type[L], name: Names, wait: Duration | None, cancels: bool, options: LockOptions
    ) -> L:
        cancels = check.flag("cancel_on_loss", cancels, default=True)
        scope, core, name = self._acquiring(), self._client._core, self._client._in_view(name)
        lease = kind(
            await scope.call(core.acquire(scope, name, wait, options)), self._client._view_prefix
        )
        lease._cancels = cancels
        lease._hold.hand_over(scope)
        return lease

    @marks_its_caller
    async def acquire(
        self,
        name: Names,
        *,
        wait: Duration | None = DEFAULT_WAIT,
        cancel_on_loss: bool = True,
        **options: Unpack[LockOptions],
    ) -> Lease:
        """Take a lock. See `holdfast.Client.acquire`.

        `cancel_on_loss` applies to an `async with` block of the lease.
        """
        return await self._lease(Lease, name, wait, cancel_on_loss, options)

    @marks_its_caller
    async def try_acquire(
        self, name: Names, *, cancel_on_loss: bool = True, **options: Unpack[LockOptions]
    ) -> Lease | None:
        """Take a lock, or return None if that would mean waiting."""
        try:
            return await self._lease(Lease, name, 0, cancel_on_loss, options)
        except LockBusy:
            return None

    @marks_its_caller
    async def resume(
        self, ticket: str, *, cancel_on_loss: bool = True, within_transaction: bool = False
    ) -> Lease:
        """Take over a detached lease. See `holdfast.Client.resume`."""
        cancels = check.flag("cancel_on_loss", cancel_on_loss, default=True)
        scope, core = self._acquiring(), self._client._core
        lease = Lease(
            await scope.call(_tickets.resume(core, scope, ticket, within_transaction)),
            self._client._view_prefix,
        )
        lease._cancels = cancels
        lease._hold.hand_over(scope)
        return lease

    @marks_its_caller
    async def elect(
        self,
        name: str,
        value: str,
        *,
        wait: Duration | None = ELECTION_WAIT,
        cancel_on_loss: bool = True,
        **options: Unpack[LockOptions],
    ) -> Leadership:
        """Wait until this caller leads the election. See `holdfast.Client.elect`."""
        options = check.election_options(value, options)
        return await self._lease(
            Leadership, check.label("name", name), wait, cancel_on_loss, options
        )

    async def lead(
        self,
        name: str,
        value: str,
        work: Callable[[Leadership], Awaitable[T]],
        *,
        wait: Duration | None = None,
        **options: Unpack[LockOptions],
    ) -> T:
        """Await `work` whenever this caller leads. A loss cancels it, and the caller stands again.

        If the work returns while it leads, this resigns and returns its result.
        """
        if not callable(work):
            raise BadRequest("the work must be a coroutine function")
        if "cancel_on_loss" in options:
            raise TypeError("lead always cancels its work after a loss; use elect")
        scope, core, task = self._acquiring(), self._client._core, current_task()
        cancellations = task.cancelling()
        while True:
            leadership = None
            try:
                won = await self.elect(name, value, wait=wait, **options)
                core.closing.mark_leader(won._hold)
                async with won as leadership:
                    return covered(await work(leadership), work, leadership)
            except HoldfastError as error:
                if not stands_again(name, error, leadership):
                    raise
                if task.cancelling() > cancellations:
                    # The work has taken the caller's cancellation for that of the loss.
                    raise asyncio.CancelledError from error
            await scope.call(scope.sleep_until(_clock.now() + BACKOFF_MAX_S))

    async def get(self, name: str) -> LockState:
        """Read a lock's holders and the length of its queue. The read is linearizable."""
        scope = self._scope()
        return await scope.call(self._client._core.get(scope, self._client._view_prefix, name))

    def watch(
        self, name: str, *, revision: int | None = None, snapshot: bool = False
    ) -> _Opening[Event]:
        """Follow a lock. Await the result, or use `async with`. See `holdfast.Client.watch`."""
        return _Opening(
            self, lambda: lock_watch(self._client._view_prefix, name, revision, snapshot)
        )

    def watch_prefix(
        self,
        prefix: str,
        *,
        revision: int | None = None,
        snapshot: bool = False,
        shard: str | None = None,
    ) -> _Opening[Event]:
        """Follow the locks under a prefix, as `watch` follows one."""
        return _Opening(
            self, lambda: prefix_watch(self._client._view_prefix, prefix, revision, snapshot, shard)
        )

    def observe(self, name: str) -> _Opening[Leader | None]:
        """Follow the leader of an election as `watch` does, with None for no leader."""
        return _Opening(self, lambda: election_watch(self._client._view_prefix, name))


class Client(Namespace):
    """The asyncio client. A cancelled acquire leaves the queue, or releases a late grant.

    It takes the arguments of `holdfast.Client`.
    """

    def __init__(self, endpoints: Endpoints = None, **options: Unpack[ClientOptions]) -> None:
        self._client = CoreOwner(Core(Config(endpoints, options)))

    def _lose(self, lease_id: str, details: Json) -> None:
        self._client._lose(lease_id, details)

    async def close(self, *, release_all: bool = False) -> None:
        """End all calls and watches. See `holdfast.Client.close`."""
        closer = Closer(current_task(), check.flag("release_all", release_all))
        await in_thread(lambda: self._client._core.closing.close(closer))

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    async def shards(self) -> list[str]:
        """Return the names of all shards."""
        scope = self._scope()
        return await scope.call(self._client._core.shards(scope))
