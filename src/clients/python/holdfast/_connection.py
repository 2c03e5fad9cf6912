"""Opens a connection to a node, in steps that another thread can interrupt."""

import socket
import ssl
from collections.abc import Callable
from functools import partial
from http.client import HTTPConnection

from . import _clock
from ._names import Address, Name
from ._peers import Peer
from ._scope import Scope
from ._sockets import shut_down
from ._threads import listening


class Connection(HTTPConnection):
    address: Address | None = None
    """The address of the host that has accepted the connection."""
    is_in_question = False
    """True while neither DNS nor the node has shown that this address is our deployment's."""
    is_checked = False
    """True once it may carry calls."""
    tls: ssl.SSLContext | None = None
    peer: Peer | None = None
    """This node has answered its check."""

    def open(
        self,
        scope: Scope,
        name: Name,
        addresses: list[Address],
        tls: ssl.SSLContext | None,
        timeout: float,
        on_wait: Callable[[Address, socket.socket], None] = lambda *_: None,
    ) -> None:
        """Before each wait, `on_wait` gets the socket whose shutdown ends it."""
        for address in addresses:
            began = _clock.now()
            try:
                self.sock = sock = socket.socket(address[0])
                scope.process.note(sock)
                sock.settimeout(timeout)
                on_wait(address, sock)
                with listening(partial(shut_down, sock), scope.signals):
                    scope.check()
                    sock.connect(address[1])
                self.address = address
                break
            except OSError as error:
                self.close()
                if isinstance(error, CutShort) or is_from_signal(error, began, timeout):
                    raise
                scope.check()
                name.note(address, True)
                # An address that times out has used up the attempt. The next one starts elsewhere.
                if address == addresses[-1] or isinstance(error, TimeoutError):
                    raise
        scope.check()
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.default_port, self.tls = 443, tls
            # `wrap_socket` takes the descriptor away from its socket before the handshake.
            with sock.dup() as twin, listening(partial(shut_down, twin), scope.signals):
                scope.process.note(twin)
                on_wait(address, twin)
                self.sock = tls.wrap_socket(sock, server_hostname=self.host)


class CutShort(OSError):
    """The monitor has ended the attempt between two of its steps."""


def is_from_signal(error: Exception, began: float, timeout: float) -> bool:
    """Tell the TimeoutError of a caller's own time limit from that of a socket."""
    is_early = _clock.now() - began < timeout - 0.05
    return isinstance(error, TimeoutError) and error.errno is None and is_early
