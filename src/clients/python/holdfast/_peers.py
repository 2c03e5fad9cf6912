"""What the client knows of the nodes behind its endpoints, and which attempts wait for them.

Threads share all this without a lock. A lost update costs at most a ping or a repeated request.
"""

import math
import socket
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from . import _clock
from ._config import Endpoint
from ._errors import Json
from ._names import Address, Names
from ._route import Route
from ._threads import Callback

SLACK_MAX_S = 1
SLOWDOWN_MAX_S = 0.5
CALM_S = 2
"""An outage is over after this long without a doubt."""
STRAYING_S = 2
"""An answer that shows a silent node behind a load balancer counts for this long."""


class Node(NamedTuple):
    shard: str
    number: int


NO_NODE = Node("", 0)
"""This stands for a node that has not answered yet."""


def number_in(headers: Mapping[str, str], name: str) -> int:
    text = headers.get(name, "")
    return int(text) if text.isdecimal() else 0


@dataclass(eq=False)
class Target:
    """An endpoint, with one of its addresses if its host name has several."""

    endpoint: Endpoint
    address: Address | None
    peers: dict[Node, "Peer"] = field(default_factory=dict)
    node: Node = NO_NODE
    """This node has answered last."""
    is_balanced: bool = False
    """True if several nodes have answered here, as behind a load balancer."""
    hides_term: bool = False
    """True if a proxy removes the header with the term, so that only timeouts apply."""
    is_silent: bool = False
    """True if it was left or has missed a ping, and has not answered since."""
    strays_until: float = -math.inf
    """Until then, it may pass requests to a silent node."""
    usual_s: float = 0
    """The recent time of its answers."""
    pings: int = 0
    """This many are unanswered."""
    pinged_at: float = -math.inf
    answered_at: float = -math.inf
    """The newest ping that was answered with a term began at this time."""
    doubted_since: float = -math.inf
    doubted_at: float = -math.inf
    """Other nodes have been asked about it, with hardly a break, between these two times."""

    def slowdown(self, now: float) -> float:
        """Lengthen the gaps between pings in an outage that outlasts an election.

        This carries over from one probe to the next, so that pings do not add to an overload.
        """
        if now - self.doubted_at > CALM_S:
            self.doubted_since = now
        return min(max(0, now - self.doubted_since - 1) / 10, SLOWDOWN_MAX_S)

    def peer(self, node: Node) -> "Peer":
        return self.peers.get(node) or self.peers.setdefault(node, Peer(self, node))

    def on_answer(self, node: Node) -> None:
        self.is_balanced |= self.node != node and self.node.number != 0
        self.node, self.is_silent = node, False

    def on_silent_node(self) -> None:
        if self.is_balanced:
            self.strays_until = _clock.now() + STRAYING_S


@dataclass(eq=False)
class Peer:
    """One node as reached at one target."""

    target: Target
    node: Node
    term: int = 0
    leads: bool = False
    round_trip: float = 0
    """The time of its fastest answer."""
    heard_at: float = -math.inf
    """It last showed at this time that it is alive and knows a leader."""
    probed_at: float = -math.inf
    """Its last probe ended at this time."""

    @property
    def slack(self) -> float:
        """The time of a ping on a new TLS connection."""
        return min(3 * self.round_trip, SLACK_MAX_S)

    def answering_shard(self, headers: Mapping[str, str]) -> str:
        """Return the shard whose node, leader and term the headers name."""
        return headers.get("holdfast-shard", self.node.shard)

    def answering_peer(self, headers: Mapping[str, str]) -> "Peer":
        """That is another one if a load balancer chooses a node for each request."""
        number = number_in(headers, "holdfast-node")
        if number in (0, self.node.number) or self.answering_shard(headers) != self.node.shard:
            return self
        other = self.target.peer(Node(self.node.shard, number))
        other.term, other.leads = self.term, number_in(headers, "holdfast-leader") == number
        return other

    def on_answer(self, headers: Mapping[str, str], sent_at: float) -> None:
        now, term = _clock.now(), number_in(headers, "holdfast-term")
        self.target.usual_s += (now - sent_at - self.target.usual_s) / 8
        self.round_trip = min(self.round_trip or math.inf, now - sent_at)
        if term and self.answering_shard(headers) == self.node.shard:
            number = number_in(headers, "holdfast-node")
            node = self.node if number == self.node.number else Node(self.node.shard, number)
            self.target.on_answer(node)
            if leader := number_in(headers, "holdfast-leader"):
                self.term, self.leads = term, leader == self.node.number
                self.target.peer(node).heard_at = now


class Attempt:
    """A request or a stream that waits for a node."""

    peer: Peer
    term = 0
    """The peer's term when the wait began."""
    since = 0.0
    is_idle = False
    """True if no answer is due, as on a stream."""
    sock: socket.socket | None = None
    """Shutting this down ends the wait."""
    has_strayed = False
    """True if it was cut short without a ping."""
    moves_to: Endpoint | None = None
    """Once it is cut short, this is the endpoint to try next."""

    def __init__(self, route: Route, cuts: int, is_hedged: bool = False) -> None:
        self.route = route
        self.is_hedged = is_hedged
        """True if its caller sends another beside it, and a late answer still counts."""
        self.cuts = cuts
        """This many earlier attempts of the call were cut short."""


class Peers:
    def __init__(self, names: Names) -> None:
        self._names = names
        self._targets: dict[tuple[Endpoint, Address | None], Target] = {}
        self.attempts: dict[Attempt, None] = {}
        self.shard_names = {0: "main"}
        self.used_at = -math.inf
        self.on_wait: Callback = lambda: None
        self.on_wait_for_silent: Callback = lambda: None

    def target(self, endpoint: Endpoint, address: Address | None = None) -> Target:
        """Without an address, return the target of the next connection."""
        addresses = self._names.of(endpoint).choices()
        key = (endpoint, address if address and len(addresses) > 1 else addresses[0])
        if known := self._targets.get(key):
            return known
        for old in self._targets.copy():
            if old[0] == endpoint and old[1] not in addresses:
                self._targets.pop(old, None)
        return self._targets.setdefault(key, Target(*key))

    def targets(self, route: Route) -> list[Target]:
        of = self._names.of
        return [self.target(each, at) for each in route.endpoints for at in of(each).choices()]

    def may_stray(self, now: float) -> bool:
        return any(now < each.strays_until for each in self._targets.copy().values())

    def identify(self, target: Target, headers: Mapping[str, str], found: Json) -> Peer:
        """Return the peer that has answered the check of a connection with this shard map."""
        self.shard_names.update({e["number"]: e["name"] for e in found["shards"] if "number" in e})
        node = Node(found.get("shard", "main"), number_in(headers, "holdfast-node"))
        target.on_answer(node)
        target.hides_term = "holdfast-term" not in headers
        return target.peer(node)

    def expect(self, attempt: Attempt, peer: Peer, sock: socket.socket, is_idle: bool) -> None:
        """Note what the attempt waits for from now on."""
        self.used_at = attempt.since = _clock.now()
        attempt.peer, attempt.term, attempt.sock, attempt.is_idle = peer, peer.term, sock, is_idle
        if not peer.target.hides_term:
            self.attempts[attempt] = None
            self.on_wait()
            if peer.target.is_silent:
                self.on_wait_for_silent()

    def forget(self, attempt: Attempt | None) -> None:
        if attempt:
            attempt.sock = None
            self.attempts.pop(attempt, None)
