"""Follows a stream of server-sent events across lost connections and nodes."""

import math
from collections.abc import Callable, Generator
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Generic, Self, TypeVar

from . import _arguments as check
from . import _clock
from ._errors import (
    BadRequest,
    ClientClosed,
    Compacted,
    HoldfastError,
    Json,
    TLSError,
    is_temporary,
)
from ._http import STREAM, Request
from ._scope import Scope, block
from ._stream import Message, read_events
from ._transport import Transport, backoff
from ._views import Event, Leader, event_of, is_inside, leader_of

T = TypeVar("T")

SILENCE_S = 15
"""A stream is dead after this silence, since a node reports progress about every five seconds."""


@dataclass
class Plan(Generic[T]):
    path: str
    query: Json
    convert: Callable[[str, Json], T]
    namespace: str = ""


def lock_watch(namespace: str, name: str, revision: int | None, snapshot: bool) -> Plan[Event]:
    path = f"/v1/locks/{check.segment(namespace + check.label('name', name))}/watch"
    return Plan(path, _start(revision, snapshot), partial(event_of, namespace))


def prefix_watch(
    namespace: str, prefix: str, revision: int | None, snapshot: bool, shard: str | None
) -> Plan[Event]:
    query = _start(revision, snapshot)
    if full := check.prefixed(namespace, prefix):
        query["prefix"] = full
    if shard is not None:
        query["shard"] = check.label("shard", shard)
    return Plan("/v1/watch", query, partial(event_of, namespace), namespace)


def election_watch(namespace: str, name: str) -> Plan[Leader | None]:
    path = f"/v1/elections/{check.segment(namespace + check.label('name', name))}/observe"
    return Plan(path, _start(None, True), leader_of)


def _start(revision: int | None, snapshot: bool) -> Json:
    if check.flag("snapshot", snapshot):
        if revision is not None:
            raise BadRequest("give either revision or snapshot")
        return {"snapshot": "true"}
    return {} if revision is None else {"revision": check.count("revision", revision, 2**53 - 1)}


class Watch(Generic[T]):
    """An iterator that yields each change once and in order. Close it, or use it in `with`."""

    def __init__(self, transport: Transport, scope: Scope, plan: Plan[T]) -> None:
        self._transport, self._scope, self._convert = transport, scope, plan.convert
        self._path, self._query, self._namespace = plan.path, plan.query, plan.namespace
        self._resume: Json = {}
        self._messages = self._connect()
        # The first message fixes the starting point, so no change after this call is missed.
        self._unread = [self._receive(_clock.now() + transport.config.timeout)]

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        with suppress(ClientClosed):
            while not self._scope.is_cancelled:
                kind, data = self._unread.pop() if self._unread else self._receive(math.inf)
                is_shown = "name" not in data or is_inside(self._namespace, data["name"])
                if kind != "progress" and is_shown:
                    return self._convert(kind, data)
        if self._scope.process.is_inherited():
            raise ClientClosed("the watch belongs to the parent process")
        self.close()
        raise StopIteration

    def close(self) -> None:
        """End the iteration. Another thread may call this."""
        if not self._scope.process.is_inherited():
            self._scope.cancel()
            with suppress(ValueError):  # A thread that is reading closes the stream itself.
                self._messages.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _connect(self) -> Generator[Message, None, None]:
        # Streams have their own route, so that a broken one does not move other requests.
        query = self._query | self._resume
        request = Request("GET", self._path, STREAM, None, query, STREAM, lane=None)
        return read_events(self._transport, self._scope, request, SILENCE_S)

    def _receive(self, give_up_at: float) -> Message:
        failures, down_since = 0, math.inf
        while True:
            try:
                kind, data = next(self._messages)
            except StopIteration:
                self._messages = self._connect()  # An exception has ended the last connection.
                continue
            except Compacted:
                if "snapshot" not in self._query:
                    raise
                self._resume = {}
            except HoldfastError as error:
                if error.code == "CROSS_SHARD" and "merge" not in self._query:
                    # Several shards have names under the prefix, so a node must merge them.
                    self._query = self._query | {"merge": "true"}
                    continue
                never_worked = give_up_at < math.inf and isinstance(error, TLSError)
                if never_worked or _clock.now() >= give_up_at or not is_temporary(error):
                    raise
                self._transport.log.debug("a watch reconnects: %s", error)
                down_since = min(down_since, _clock.now())
                self._transport.outages.warn(STREAM, down_since, error)
            else:
                if kind != "snapshot":
                    self._resume = {"revision": data["revision"] + 1, "snapshot": "false"}
                return kind, data
            self._transport.connections.drop_idle()
            failures += 1
            block(self._scope.sleep_until(_clock.now() + backoff(failures)))
