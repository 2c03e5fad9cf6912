"""Acts on the socket below TLS, and below the wrappers of gevent and eventlet."""

import _socket
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress


@contextmanager
def _plain(sock: socket.socket) -> Iterator[_socket.socket]:
    if isinstance(sock, _socket.socket):
        yield sock
        return
    plain = _socket.socket(fileno=sock.fileno())  # type: ignore[unreachable, unused-ignore]
    try:
        plain.setblocking(False)
        yield plain
    finally:
        plain.detach()


def shut_down(sock: socket.socket) -> None:
    """End a read. `SSLSocket.shutdown` would remove the TLS layer under the thread that reads."""
    with suppress(OSError, ValueError), _plain(sock) as plain:
        _socket.socket.shutdown(plain, socket.SHUT_RDWR)


def is_quiet(sock: socket.socket) -> bool:
    """Return False if an idle connection is readable, which means closed or out of step."""
    try:
        sock.settimeout(0)
        with _plain(sock) as plain:
            _socket.socket.recv(plain, 1, socket.MSG_PEEK)
    except (OSError, ValueError) as error:
        return isinstance(error, BlockingIOError)
    return False
