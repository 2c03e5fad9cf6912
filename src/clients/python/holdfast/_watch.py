"""Follows a stream of server-sent events across lost connections and nodes."""

import json
import math
import os
from collections.abc import Callable, Generator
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
from ._http import STREAM, Request, is_from_signal
from ._scope import Scope
from ._transport import Transport, backoff

T = TypeVar("T")
Message = tuple[str, Json]

SILENCE_S = 15
"""A stream is dead after this silence, since a node reports progress about every five seconds."""


class Watch(Generic[T]):
    """An iterator that yields each change once and in order. Close it, or use it in `with`."""

    def __init__(
        self,
        transport: Transport,
        scope: Scope,
        path: str,
        query: Json,
        convert: Callable[[str, Json], T],
    ) -> None:
        self._transport, self._scope, self._convert = transport, scope, convert
        self._path, self._query, self._pid = path, query, os.getpid()
        self._resume: Json = {}
        self._messages = self._connect()
        # The first message fixes the starting point, so no change after this call is missed.
        self._unread = [self._receive(_clock.now() + transport.config.timeout)]

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        if os.getpid() != self._pid:
            raise ClientClosed("the watch belongs to the parent process")
        with suppress(ClientClosed):
            while not self._scope.is_cancelled:
                kind, data = self._unread.pop() if self._unread else self._receive(math.inf)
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

    def _connect(self) -> Generator[Message, None, None]:
        # Streams have their own route, so that a broken one does not move other requests.
        request = Request("GET", self._path, STREAM, None, self._query | self._resume, STREAM)
        return _read(self._transport, self._scope, request)

    def _receive(self, give_up_at: float) -> Message:
        failures = 0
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
                never_worked = give_up_at < math.inf and isinstance(error, TLSError)
                if never_worked or _clock.now() >= give_up_at or not is_temporary(error):
                    raise
                log.debug("a watch reconnects: %s", error)
            else:
                if kind != "snapshot":
                    self._resume = {"revision": data["revision"] + 1, "snapshot": "false"}
                return kind, data
            self._transport.skip_node(STREAM)
            failures += 1
            self._scope.sleep_until(_clock.now() + backoff(failures))


def _read(transport: Transport, scope: Scope, request: Request) -> Generator[Message, None, None]:
    reply = transport.call(scope, request)
    kind = ""
    with reply.sock, reply.response, scope.using(reply.sock):
        reply.sock.settimeout(SILENCE_S)
        while True:
            began = _clock.now()
            try:
                line = reply.response.readline()
            except (OSError, HTTPException, ValueError) as error:
                if is_from_signal(error, began, SILENCE_S):
                    raise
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
