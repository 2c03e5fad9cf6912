"""Follows a stream of server-sent events across lost connections and nodes."""

import json
import os
from collections.abc import Callable, Generator, Iterator
from contextlib import suppress
from http.client import HTTPException
from typing import Generic, Self, TypeVar

from . import _clock
from ._config import log
from ._errors import (
    ClientClosed,
    Compacted,
    HoldfastError,
    Json,
    TLSError,
    Unavailable,
    error_of,
    is_temporary,
)
from ._http import STREAM, Request
from ._scope import Scope
from ._transport import Transport, backoff

T = TypeVar("T")
Message = tuple[str, Json]

SILENCE_S = 15
"""A node that knows a leader reports its progress about every five seconds."""


class Watch(Generic[T]):
    """An iterator that yields each change once and in order. Close it, or use it in `with`."""

    def __init__(
        self,
        scope: Scope,
        messages: Generator[Message, None, None],
        convert: Callable[[str, Json], T],
    ) -> None:
        self._scope, self._messages, self._convert = scope, messages, convert
        self._pid = os.getpid()
        # The first message fixes the starting point, so no change after this call is missed.
        self._unread = [next(messages)]

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        if os.getpid() != self._pid:
            raise ClientClosed("the watch belongs to the parent process")
        with suppress(ClientClosed):
            while not self._scope.is_cancelled:
                kind, data = self._unread.pop() if self._unread else next(self._messages)
                if kind != "progress":
                    return self._convert(kind, data)
        self.close()
        raise StopIteration

    def close(self) -> None:
        """End the iteration. Another thread may call this."""
        if os.getpid() == self._pid:
            self._scope.cancel()
            with suppress(ValueError):  # A thread that is reading closes the stream itself.
                self._messages.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


def follow(
    transport: Transport, scope: Scope, path: str, query: Json
) -> Generator[Message, None, None]:
    """Yield a stream's messages. One that began with a snapshot bridges a gap with another."""
    give_up_at: float | None = _clock.now() + transport.config.timeout
    resume: Json = {}
    failures = 0
    while True:
        # Streams have their own route, so that a broken one does not move other requests.
        request = Request("GET", path, STREAM, None, query | resume, STREAM)
        try:
            for kind, data in _read(transport, scope, request):
                give_up_at, failures = None, 0
                if kind != "snapshot":
                    resume = {"revision": data["revision"] + 1, "snapshot": "false"}
                yield kind, data
        except Compacted:
            if "snapshot" not in query:
                raise
            resume = {}
        except HoldfastError as error:
            is_late = give_up_at is not None and (
                _clock.now() >= give_up_at or isinstance(error, TLSError)
            )
            if is_late or not is_temporary(error):
                raise
            log.debug("a watch reconnects: %s", error)
        transport.skip_node(STREAM)
        failures += 1
        scope.sleep_until(_clock.now() + backoff(failures))


def _read(transport: Transport, scope: Scope, request: Request) -> Iterator[Message]:
    reply = transport.call(scope, request)
    kind = ""
    with reply.sock, reply.response, scope.using(reply.sock):
        reply.sock.settimeout(SILENCE_S)
        while True:
            try:
                line = reply.response.readline()
            except (OSError, HTTPException, ValueError):
                line = b""
            if not line.endswith(b"\n"):
                raise Unavailable("the stream of events has ended or is silent")
            if line.startswith(b"event:"):
                kind = line[6:].strip().decode()
            elif line.startswith(b"data:"):
                data = json.loads(line[5:])
                if kind != "error":
                    yield kind, data
                elif data["error"]["code"] == "UNAUTHENTICATED":
                    raise Unavailable(
                        "the stream's credentials have ended; there may be newer ones"
                    )
                else:
                    raise error_of(data["error"])
