"""The blocking client."""

import inspect
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import cached_property
from types import TracebackType
from typing import Any, Self, TypeVar, Unpack, cast

from . import _arguments as check
from . import _clock, _tickets
from ._arguments import DEFAULT_WAIT, ELECTION_WAIT, Duration, LockOptions, Names
from ._closing import Closer
from ._config import ClientOptions, Config, Endpoints
from ._core import Core, CoreOwner
from ._decorate import F, Naming, Wrapping, is_async, name_maker
from ._elections import stands_again
from ._errors import BadRequest, HoldfastError, LockBusy
from ._lease import Leadership, Lease
from ._results import covered
from ._scope import Scope, block
from ._statement import Manager, exit_method
from ._transport import BACKOFF_MAX_S
from ._views import Event, Leader, LockState
from ._watch import Plan, Watch, election_watch, lock_watch, prefix_watch

T = TypeVar("T")
L = TypeVar("L", bound=Lease)


class Lock(Manager, AbstractContextManager[Lease]):
    """What `Client.lock` returns: a context manager, which can also decorate a function."""

    def __init__(self, client: "Namespace", name: Names, terms: dict[str, Any]) -> None:
        self._client, self._name, self._terms = client, name, terms

    def __enter__(self) -> Lease:
        self._use()
        client, terms = self._client, self._terms
        core, name, options = client._core, client._in_view(self._name), terms["options"]
        outer = None
        if check.flag("reentrant", terms["reentrant"]):
            outer = block(core.reentered(Scope(core.scope), name, terms["wait"], options))
        scope = Scope(core.acquiring)  # Until it has a block, the lease ends with this.
        acquired = outer if outer else block(core.acquire(scope, name, terms["wait"], options))
        lease = Lease(acquired, client._view_prefix)
        try:
            self._begin(lease)
            return lease.__enter__()
        except BaseException:
            self._end()
            raise

    @exit_method
    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        try:
            if isinstance(self._lease, Lease):
                self._lease.__exit__(kind, error, traceback)
        finally:
            self._end()

    def __call__(self, function: F) -> F:
        wrapping = Wrapping(function, lambda *_, **__: self._name)
        return cast(F, self._client._wrap(wrapping, self._terms))


class Namespace(CoreOwner):
    """The locks under a prefix. It ends with its client, and it is not access control.

    Arguments, reads and events have relative names. `lease.name`, errors and `details` have the
    full ones.
    """

    @cached_property
    def prefix(self) -> str:
        """What is put before every name. It is empty for a client."""
        return self._view_prefix

    def namespace(self, prefix: str) -> "Namespace":
        """Return a view that puts `prefix` before every name, with no separator."""
        return Namespace(self._first, check.prefixed(self._view_prefix, prefix))

    def lock(
        self,
        name: Names,
        *,
        wait: Duration | None = DEFAULT_WAIT,
        reentrant: bool = False,
        **options: Unpack[LockOptions],
    ) -> Lock:
        """Hold a lock during a `with` block, and raise `LeaseLost` at its end if it was lost.

        With `reentrant`, a block inside another of the same thread shares that one's lease.

        The outer lease must have all the names, and be exclusive unless the inner block is shared.
        A semaphore cannot be reentrant. The other arguments and errors are those of `acquire`.

        Use it directly in a `with` statement. If a signal's exception skips its exit, the lock
        stays held when a variable refers to it, or when an `ExitStack` has entered it.
        """
        return Lock(self, name, {"wait": wait, "reentrant": reentrant, "options": options})

    def locked(
        self,
        name: Naming,
        *,
        wait: Duration | None = DEFAULT_WAIT,
        skip_if_busy: bool = False,
        reentrant: bool = False,
        **options: Unpack[LockOptions],
    ) -> Callable[[F], F]:
        """Return a decorator that runs each call of a function under a lock.

        `name` is a template of the function's parameters, such as "orders/{order_id}", or a
        function of its arguments. With `skip_if_busy`, a call that finds the lock taken returns
        None. If the function has a keyword-only parameter `lease`, that gets the lease.

        With `skip_if_busy`, `wait` is 0 by default. The other arguments are those of `lock`.
        Write the braces of a shard tag twice.

        A value in the template gives the text that `str.format` gives, so 1 and 1.0 are two locks.
        A call raises `BadRequest` if that text has an object's address, or a set or mapping with
        several items, whose order could differ. Sort such items in your own `__str__` or
        `__repr__`. Avoid an `OrderedDict`, whose text changed in Python 3.12, and a set of one
        item, which prints unlike an equal `frozenset`.
        """
        wait = check.decorator_wait(wait, skip_if_busy, options)
        terms = {"wait": wait, "reentrant": reentrant, "options": options}

        def decorate(function: F) -> F:
            wrapping = Wrapping(function, name_maker(name, function), skip_if_busy, True)
            return cast(F, self._wrap(wrapping, terms))

        return decorate

    def _wrap(self, wrapping: Wrapping, terms: dict[str, Any]) -> object:
        if not is_async(wrapping.function):
            return wrapping.blocking(lambda name: Lock(self, name, terms)._enclosed())
        from . import aio  # Only such a function needs asyncio.

        client = aio.Namespace._over(self)
        return wrapping.in_task(lambda name: aio.Lock(client, name, terms)._enclosed())

    def acquire(
        self, name: Names, *, wait: Duration | None = DEFAULT_WAIT, **options: Unpack[LockOptions]
    ) -> Lease:
        """Take a lock, or a list of locks at once. With `wait=None`, wait for as long as it takes.

        This raises `WaitTimeout` when the wait ends, or `LockBusy` with `wait=0`.

        `wait` is in seconds, and 10 by default. `LockOptions` describes the options. A list has 1
        to 64 distinct names in one shard, of at most 30,000 bytes in all. It also raises
        `Deadlock`, and `LeaseLost` if the lease has ended before it could be used.
        """
        return self._lease(Lease, name, wait, options)

    def try_acquire(self, name: Names, **options: Unpack[LockOptions]) -> Lease | None:
        """Take a lock, or return None if that would mean waiting."""
        try:
            return self._lease(Lease, name, 0, options)
        except LockBusy:
            return None

    def resume(self, ticket: str, *, within_transaction: bool = False) -> Lease:
        """Take over the lease that `Lease.detach` has left, with a new token.

        A ticket works once. This raises `StaleTicket` if it was used or its lease has ended.
        """
        scope = Scope((core := self._core).acquiring)
        hold = block(_tickets.resume(core, scope, ticket, within_transaction))
        lease = Lease(hold, self._view_prefix)
        lease._hold.hand_over(scope)
        return lease

    def elect(
        self,
        name: str,
        value: str,
        *,
        wait: Duration | None = ELECTION_WAIT,
        **options: Unpack[LockOptions],
    ) -> Leadership:
        """Wait until this caller leads the election. Observers then see `value`.

        The wait is unlimited by default. `value` has at most 1,024 bytes. The options are those of
        `acquire`, except for `shared`, `capacity` and `metadata`.
        """
        options = check.election_options(value, options)
        return self._lease(Leadership, check.label("name", name), wait, options)

    def lead(
        self,
        name: str,
        value: str,
        work: Callable[[Leadership], T],
        *,
        wait: Duration | None = None,
        **options: Unpack[LockOptions],
    ) -> T:
        """Run `work` whenever this caller leads, and stand again after a loss or an outage.

        The work must return soon after `leadership.lost` is set. If it returns while it leads, this
        resigns and returns its result. `wait` limits each wait for the leadership. If the work
        raises an exception other than the client's, this does not stand again.
        """
        if not callable(work) or is_async(work) or inspect.isgeneratorfunction(work):
            raise BadRequest("the work must be a plain function; holdfast.aio runs coroutines")
        core = self._core
        scope = Scope(core.acquiring)  # An inherited green thread must not stand from a child.
        while True:
            leadership = None
            try:
                won = self.elect(name, value, wait=wait, **options)
                core.closing.mark_leader(won._hold)
                with won as leadership:
                    return covered(work(leadership), work, leadership)
            except HoldfastError as error:
                if not stands_again(name, error, leadership):
                    raise
            block(scope.sleep_until(_clock.now() + BACKOFF_MAX_S))

    def _lease(self, kind: type[L], name: Names, wait: Duration | None, options: LockOptions) -> L:
        scope = Scope((core := self._core).acquiring)
        lease = kind(
            block(core.acquire(scope, self._in_view(name), wait, options)), self._view_prefix
        )
        lease._hold.hand_over(scope)
        return lease

    def get(self, name: str) -> LockState:
        """Read a lock's holders and the length of its queue. The read is linearizable."""
        core = self._core
        return block(core.get(Scope(core.scope), self._view_prefix, name))

    def watch(
        self, name: str, *, revision: int | None = None, snapshot: bool = False
    ) -> Watch[Event]:
        """Follow a lock from now on, from a revision, or from a snapshot of its state.

        The iteration raises `Compacted` at a gap, unless it began with a snapshot.
        """
        return self._watch(lock_watch(self._view_prefix, name, revision, snapshot))

    def watch_prefix(
        self,
        prefix: str,
        *,
        revision: int | None = None,
        snapshot: bool = False,
        shard: str | None = None,
    ) -> Watch[Event]:
        """Follow the locks under a prefix. It covers all shards, unless you give a `shard`."""
        return self._watch(prefix_watch(self._view_prefix, prefix, revision, snapshot, shard))

    def observe(self, name: str) -> Watch[Leader | None]:
        """Yield the leader of an election and then each change, with None for no leader."""
        return self._watch(election_watch(self._view_prefix, name))

    def _watch(self, plan: Plan[T]) -> Watch[T]:
        core = self._core
        return core.watch(Scope(core.scope), plan)


class Client(Namespace):
    """A client of one cluster. Threads may share it, and it works in a child after `fork`.

    `endpoints` are the HTTP addresses of the nodes, by default from the environment. The client
    connects at the first call.

    An endpoint is a URL, which may have a path prefix, or "HOST:PORT", which uses TLS if a CA or
    certificate is configured. The default is HOLDFAST_HTTP_ENDPOINTS, or else HOLDFAST_ENDPOINTS
    with 100 added to each port. `ClientOptions` describes the options.

    Any call may raise `BadRequest`, `Unavailable`, `Unauthenticated`, `Forbidden`, `LimitExceeded`
    or `ClientClosed`. The code UNSUPPORTED_VERSION means that every node runs 0.4.0 or earlier.
    """

    def __init__(self, endpoints: Endpoints = None, **options: Unpack[ClientOptions]) -> None:
        super().__init__(Core(Config(endpoints, options)))

    def close(self, *, release_all: bool = False) -> None:
        """End all calls and watches. This frees no lock that the program has not released.

        Holders get `drain_timeout` to finish. The remaining leases then become lost, and get 2
        seconds to be released. After that, a lock stays taken until its release or its expiry.
        `release_all` says that all work has stopped, and frees the leases that are in no block.
        """
        self._core.closing.close(Closer(releases_all=check.flag("release_all", release_all)))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def shards(self) -> list[str]:
        """Return the names of all shards. A call about a lock goes to the one that owns it."""
        core = self._core
        return block(core.shards(Scope(core.scope)))
