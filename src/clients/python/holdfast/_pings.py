"""Asks nodes for /readyz, which each answers by itself. A ping carries no token.

Each ping has a thread. Only the monitor's thread calls the methods of `Pings`.
"""

from collections import deque
from collections.abc import Container, Iterator
from contextlib import suppress
from http.client import HTTPException

from . import _clock
from ._connection import Connection
from ._deployment import Deployment
from ._errors import HoldfastError, Json
from ._http import Request, exchange
from ._names import Names
from ._peers import Node, Peers, Target
from ._probe import Status
from ._scope import Scope
from ._sockets import shut_down
from ._sources import Sources
from ._threads import Signal, listening, start_thread

PING_S = 2
PINGS_MAX = 4
"""No more pings of one target are unanswered at a time."""


class Pings:
    def __init__(
        self, sources: Sources, names: Names, deployment: Deployment, peers: Peers
    ) -> None:
        self._sources, self._names = sources, names
        self._deployment, self._peers = deployment, peers
        self.unanswered = 0
        self.signal = Signal()
        """This is notified when a ping has ended."""
        self._ended: deque[tuple[Target, Connection, Status | None]] = deque()
        self._spares: dict[Target, Connection] = {}

    def start(self, scope: Scope, target: Target) -> None:
        if target.pings >= PINGS_MAX:
            return
        to, target.pinged_at = target.endpoint, (asked_at := _clock.now())
        connection = self.take_spare(target) or Connection(to.host, to.port)

        def run() -> None:
            status = None
            try:
                with suppress(OSError, ValueError, HTTPException, HoldfastError):
                    status = self._ask(scope, target, connection, asked_at)
            finally:
                if status is None or not status.term:
                    connection.close()
                self._ended.append((target, connection, status))
                self.signal.notify()

        try:
            start_thread(run)
        except RuntimeError:
            connection.close()
            return
        target.pings += 1
        self.unanswered += 1

    def answers(self) -> Iterator[tuple[Target, Status]]:
        while self._ended:
            target, connection, status = self._ended.popleft()
            self.unanswered -= 1
            target.pings -= 1
            target.is_silent = status is None
            if status:
                self.close_spare(target)
                self._spares[target] = connection
                yield target, status

    def take_spare(self, target: Target) -> Connection | None:
        return self._spares.pop(target, None)

    def close_spare(self, target: Target) -> None:
        if spare := self.take_spare(target):
            spare.close()

    def close_spares(self, kept: Container[Target], unused_since: float) -> None:
        for target in [e for e in self._spares if e not in kept and e.pinged_at < unused_since]:
            self.close_spare(target)

    def _ask(self, scope: Scope, target: Target, connection: Connection, asked_at: float) -> Status:
        to = target.endpoint
        scope.check()
        if connection.sock is None:
            tls = self._sources.tls.get(True) if to.scheme == "https" else None
            name, fixed = self._names.of(to), target.address
            addresses = [fixed] if fixed else name.addresses(scope, PING_S, True)[0]
            connection.open(scope, name, addresses, tls, PING_S)
        # For a ping, the header stands in for the check of the connection.
        sock, clusters = connection.sock, ",".join(self._deployment.ids)
        sock.settimeout(PING_S)
        with listening(lambda: shut_down(sock), scope.signals):
            scope.check()
            try:
                reply = exchange(connection, to, Request("GET", "/readyz", "term"), "", clusters)
                return self._status(reply.body, asked_at)
            except (ValueError, LookupError, TypeError):
                return Status(asked_at)

    def _status(self, body: Json, asked_at: float) -> Status:
        node = Node(self._peers.shard_names.get(body["shard_number"], ""), int(body["node"]))
        leads = body["leader_id"] == node.number
        age = 0 if leads else body["age_ms"] / 1000  # A leader's age is that of its last commit.
        silent = tuple(body.get("silent_followers", ()))
        return Status(asked_at, node, int(body["term"]), body["ready"], leads, age, silent)
