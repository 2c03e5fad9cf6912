"""The client for asyncio. Its calls are those of `holdfast.Client`.

Each call runs in a thread of its own, because waits would fill an executor and keep releases from
running. Renewals run in threads too, so a blocked event loop does not cost a lease.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Generator
from concurrent.futures import Future
from contextlib import asynccontextmanager, suppress
from itertools import islice
from typing import Generic, Literal, Self, TypeVar, Unpack

from . import _client, _lease, _watch
from ._arguments import Duration, LockOptions, Names
from ._config import ClientOptions, Endpoints
from ._scope import start_thread
from ._views import Event, Leader, LockState

__all__ = ["Client", "Leadership", "Lease", "Watch"]

T = TypeVar("T")


def _submit(work: Callable[[], T]) -> Future[T]:
    """Start work that goes on even if the task that awaits it is cancelled."""
    future: Future[T] = Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(work())
        except BaseException as error:
            future.set_exception(error)

    start_thread(run)
    return future


async def _run(work: Callable[[], T]) -> T:
    try:
        future = _submit(work)
    except RuntimeError:
        return work()  # No thread can be started, and blocking is better than keeping a lock.
    return await asyncio.wrap_future(future)


def _discard(future: Future[T]) -> None:
    """Give up the result of a call that succeeded just as its task was cancelled."""
    result = None if future.exception() else future.result()
    if isinstance(result, _watch.Watch):
        result.close()
    elif isinstance(result, _lease.Lease):
        result._hold.session.cleanup.give_up(result._hold, "unused")


class _Lost(asyncio.Event):
    def __init__(self, hold: _lease.Hold) -> None:
        super().__init__()
        self._hold = hold
        loop = asyncio.get_running_loop()

        def notify() -> None:
            with suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(self.set)

        hold.on_lost.append(notify)

    def is_set(self) -> bool:
        return self._hold.state() == "lost"

    async def wait(self) -> Literal[True]:
        return self.is_set() or await super().wait()


class Lease(_lease.BaseLease):
    """A held lock. `async with` releases it, even if the task is cancelled."""

    def __init__(self, lease: _lease.Lease) -> None:
        super().__init__(lease._hold)
        self._lease = lease
        self.lost: asyncio.Event = _Lost(self._hold)

    async def release(self, *, unfinished: bool = False) -> None:
        await _run(lambda: self._lease.release(unfinished=unfinished))

    async def __aenter__(self) -> Self:
        self.check()
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        await _run(lambda: self._lease.__exit__(kind, error, traceback))


class Leadership(Lease):
    _lease: _lease.Leadership

    async def proclaim(self, value: str) -> None:
        await _run(lambda: self._lease.proclaim(value))


class Watch(Generic[T]):
    """An asynchronous iterator. Cancelling a read loses no event."""

    def __init__(self, watch: _watch.Watch[T]) -> None:
        self._watch = watch
        self._reading: asyncio.Future[list[T]] | None = None

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        if self._reading is None:
            self._reading = asyncio.wrap_future(_submit(lambda: list(islice(self._watch, 1))))
        reading = self._reading
        await asyncio.wait([reading])
        self._reading = None
        for item in reading.result():
            return item
        raise StopAsyncIteration

    async def close(self) -> None:
        self._watch.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class _Opening(Generic[T]):
    """A watch that starts when you await it, or enter it with `async with`."""

    def __init__(
        self, client: "Client", start: Callable[[_client.Client], _watch.Watch[T]]
    ) -> None:
        self._client, self._start = client, start

    def __await__(self) -> Generator[object, None, Watch[T]]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Watch[T]:
        self._watch = Watch(await self._client._call(self._start))
        return self._watch

    async def __aexit__(self, *exception: object) -> None:
        await self._watch.close()


class Client:
    """The asyncio client. A cancelled acquire leaves the queue, or releases a late grant."""

    def __init__(self, endpoints: Endpoints = None, **options: Unpack[ClientOptions]) -> None:
        self._client = _client.Client(endpoints, **options)

    async def _call(self, work: Callable[[_client.Client], T]) -> T:
        client, scope = self._client._cancellable()
        future = _submit(lambda: work(client))
        try:
            return await asyncio.wrap_future(future)
        except asyncio.CancelledError:
            scope.cancel()
            future.add_done_callback(_discard)
            raise

    async def close(self) -> None:
        await _run(self._client.close)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    @asynccontextmanager
    async def lock(
        self, name: Names, *, wait: Duration | None = 10, **options: Unpack[LockOptions]
    ) -> AsyncIterator[Lease]:
        async with await self.acquire(name, wait=wait, **options) as lease:
            yield lease

    async def acquire(
        self, name: Names, *, wait: Duration | None = 10, **options: Unpack[LockOptions]
    ) -> Lease:
        return Lease(await self._call(lambda c: c.acquire(name, wait=wait, **options)))

    async def try_acquire(self, name: Names, **options: Unpack[LockOptions]) -> Lease | None:
        lease = await self._call(lambda c: c.try_acquire(name, **options))
        return Lease(lease) if lease else None

    async def elect(
        self, name: str, value: str, *, wait: Duration | None = None, **options: Unpack[LockOptions]
    ) -> Leadership:
        return Leadership(await self._call(lambda c: c.elect(name, value, wait=wait, **options)))

    async def get(self, name: str) -> LockState:
        return await self._call(lambda c: c.get(name))

    async def shards(self) -> list[str]:
        return await self._call(lambda c: c.shards())

    def watch(
        self, name: str, *, revision: int | None = None, snapshot: bool = False
    ) -> _Opening[Event]:
        return _Opening(self, lambda c: c.watch(name, revision=revision, snapshot=snapshot))

    def watch_prefix(
        self,
        prefix: str,
        *,
        revision: int | None = None,
        snapshot: bool = False,
        shard: str | None = None,
    ) -> _Opening[Event]:
        return _Opening(
            self,
            lambda c: c.watch_prefix(prefix, revision=revision, snapshot=snapshot, shard=shard),
        )

    def observe(self, name: str) -> _Opening[Leader | None]:
        return _Opening(self, lambda c: c.observe(name))
