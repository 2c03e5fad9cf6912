"""Lets one thread interrupt the blocking calls of others."""

import math
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from . import _clock
from ._errors import ClientClosed

POLL_S = 0.05


def start_thread(target: Callable[[], object]) -> None:
    threading.Thread(target=target, name="holdfast", daemon=True).start()


class Scope:
    """Cancelling a scope ends the calls in it and in the scopes below it with `ClientClosed`."""

    def __init__(self, parent: "Scope | None" = None, deadline: float = math.inf) -> None:
        self.deadline = deadline
        self._parent = parent
        self._is_cancelled = False
        self._sockets: set[socket.socket] = set()

    def _chain(self) -> "list[Scope]":
        return [self, *self._parent._chain()] if self._parent else [self]

    @property
    def is_cancelled(self) -> bool:
        return any(scope._is_cancelled for scope in self._chain())

    def check(self) -> None:
        if self.is_cancelled:
            raise ClientClosed("the client is closed")

    def cancel(self) -> None:
        self._is_cancelled = True
        for each in self._sockets.copy():
            # SSLSocket.shutdown would remove the TLS layer under the thread that is using it.
            with suppress(OSError):
                socket.socket.shutdown(each, socket.SHUT_RDWR)

    def sleep_until(self, moment: float) -> None:
        while (left := moment - _clock.now()) > 0:
            self.check()
            time.sleep(min(left, POLL_S))

    @contextmanager
    def using(self, sock: socket.socket) -> Iterator[None]:
        chain = self._chain()
        try:
            for scope in chain:
                scope._sockets.add(sock)
            self.check()
            yield
        finally:
            for scope in chain:
                scope._sockets.discard(sock)
