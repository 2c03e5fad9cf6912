"""The blocking client."""

import math
import os
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NoReturn, Self, TypeVar, Unpack

from . import _arguments as check
from ._arguments import Duration, LockOptions, Names, segment
from ._config import ClientOptions, Config, Endpoints
from ._core import Core
from ._errors import BadRequest, Json, LockBusy
from ._http import Request
from ._lease import Hold, Leadership, Lease
from ._scope import Scope
from ._views import Event, Leader, LockState, event_of, leader_of, lock_of
from ._watch import Watch

T = TypeVar("T")
L = TypeVar("L", bound=Lease)


class Client:
    """A client of one cluster. Threads may share it, and it works in a child after `fork`.

    `endpoints` are the HTTP addresses of the nodes, by default from the environment. The client
    connects at the first call.
    """

    def __init__(self, endpoints: Endpoints = None, **options: Unpack[ClientOptions]) -> None:
        self._start(Config(endpoints, options))
        _clients.add(self)

    def _start(self, config: Config) -> None:
        self._core = Core(config)
        self._scope = self._core.scope

    def __reduce__(self) -> NoReturn:
        raise TypeError("a Client cannot be pickled or copied; create one in each process")

    def _cancellable(self) -> tuple[Self, Scope]:
        """Return a view of this client, and a scope that ends only the calls of that view."""
        view = object.__new__(type(self))
        view._core, view._scope = self._core, Scope(self._scope)
        return view, view._scope

    def close(self) -> None:
        """End all calls and watches, and give up all locks. Leases still held become lost."""
        self._core.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    @contextmanager
    def lock(
        self, name: Names, *, wait: Duration | None = 10, **options: Unpack[LockOptions]
    ) -> Iterator[Lease]:
        """Hold a lock during a `with` block, and raise `LeaseLost` at its end if it was lost."""
        scope = Scope(self._scope)
        with Lease(self._hold(scope, name, wait, options)) as lease:
            yield lease

    def acquire(
        self, name: Names, *, wait: Duration | None = 10, **options: Unpack[LockOptions]
    ) -> Lease:
        """Take a lock, or a list of locks at once. With `wait=None`, wait for as long as it takes.

        This raises `WaitTimeout` when the wait ends, or `LockBusy` with `wait=0`.
        """
        return self._lease(Lease, name, wait, options)

    def try_acquire(self, name: Names, **options: Unpack[LockOptions]) -> Lease | None:
        """Take a lock, or return None if that would mean waiting."""
        try:
            return self._lease(Lease, name, 0, options)
        except LockBusy:
            return None

    def elect(
        self, name: str, value: str, *, wait: Duration | None = None, **options: Unpack[LockOptions]
    ) -> Leadership:
        """Wait until this caller leads the election. Observers then see `value`."""
        if any(options.get(key) for key in ("shared", "capacity", "metadata")):
            raise BadRequest("an election is exclusive, and its value is its metadata")
        options["metadata"] = check.text("value", value)
        return self._lease(Leadership, check.label("name", name), wait, options)

    def _lease(self, kind: type[L], name: Names, wait: Duration | None, options: LockOptions) -> L:
        scope = Scope(self._scope)
        lease = kind(self._hold(scope, name, wait, options))
        lease._hold.caller = None
        return lease

    def _hold(self, scope: Scope, name: Names, wait: Duration | None, options: LockOptions) -> Hold:
        """Acquire a lease that is given up when nothing refers to `scope` any more."""
        names = check.names_of(name)
        body = check.acquire_body(names, options)
        wait_s = math.inf if wait is None else check.seconds("wait", wait, 0)
        return self._core.acquire(scope, names[0], body, wait_s)

    def get(self, name: str) -> LockState:
        """Read a lock's holders and the length of its queue. The read is linearizable."""
        request = Request("GET", f"/v1/locks/{segment(name)}", "holders")
        return lock_of(self._core.transport.call(self._scope, request).body)

    def shards(self) -> list[str]:
        """Return the names of the cluster's shards."""
        return [each["name"] for each in self._core.shard_map(self._scope)["shards"]] or ["main"]

    def watch(
        self, name: str, *, revision: int | None = None, snapshot: bool = False
    ) -> Watch[Event]:
        """Follow a lock from now on, from a revision, or from a snapshot of its state."""
        return self._watch(f"/v1/locks/{segment(name)}/watch", _start(revision, snapshot), event_of)

    def watch_prefix(
        self,
        prefix: str,
        *,
        revision: int | None = None,
        snapshot: bool = False,
        shard: str | None = None,
    ) -> Watch[Event]:
        """Follow the locks under a prefix. If they span several shards, watch each `shard`."""
        query = _start(revision, snapshot)
        if prefix != "":
            query["prefix"] = check.label("prefix", prefix)
        if shard is not None:
            query["shard"] = check.label("shard", shard)
        return self._watch("/v1/watch", query, event_of)

    def observe(self, name: str) -> Watch[Leader | None]:
        """Yield the leader of an election and then each change, with None for no leader."""
        return self._watch(f"/v1/elections/{segment(name)}/observe", _start(None, True), leader_of)

    def _watch(self, path: str, query: Json, convert: Callable[[str, Json], T]) -> Watch[T]:
        return Watch(self._core.transport, Scope(self._scope), path, query, convert)


def _start(revision: int | None, snapshot: bool) -> Json:
    if check.flag("snapshot", snapshot):
        if revision is not None:
            raise BadRequest("give either revision or snapshot")
        return {"snapshot": "true"}
    return {} if revision is None else {"revision": check.count("revision", revision, 2**53 - 1)}


_clients: weakref.WeakSet[Client] = weakref.WeakSet()


def _after_fork() -> None:
    """Give the child its own connections and sessions, and leave the parent's alone."""
    for client in list(_clients):
        inherited = client._core
        inherited.transport.connections.close()
        client._start(inherited.transport.config)
        if inherited.scope.is_cancelled:
            client.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
