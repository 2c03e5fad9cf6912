"""Decides from the answers to pings whether to leave a node. It does no I/O and reads no clock.

Invariant: time alone never makes the client leave. Each step needs an answer to a ping that was
sent after the step before, so neither a busy leader nor a pause of this process raises an alarm.
"""

import math
from dataclasses import dataclass
from typing import Literal, NamedTuple

from ._peers import NO_NODE, Node, Peer, Target

UNANSWERED_S = 0.4
"""Without a higher term, pings must go unanswered for this long."""
LAST_CHANCE_S = 0.2
"""Once the leader was heard through another node, the silent one gets this much longer."""

Verdict = Literal["undecided", "stay", "leave"]


class Status(NamedTuple):
    """The answer to a ping. Its term is 0 from a proxy or another cluster."""

    asked_at: float
    node: Node = NO_NODE
    term: int = 0
    is_ready: bool = False
    leads: bool = False
    age: float = 0
    """The node was level with the leader this long ago."""
    silent: tuple[int, ...] = ()
    """These followers have just stopped answering the node."""


@dataclass
class Probe:
    """The inquiry about one peer whose answer is late."""

    peer: Peer
    began: float
    ask_others_at: float
    ping_at: float = -math.inf
    """The peer is next pinged at this time."""
    is_unready: bool = False
    """True if the peer has answered that it cannot serve."""
    confirmed_at: float | None = None
    """Another node was found in touch with the leader at this time."""

    def judge(self, source: Target, status: Status, now: float) -> Verdict:
        """Take the answer to a ping of any target."""
        peer, is_direct = self.peer, source is self.peer.target
        if is_direct and not status.term:
            return "stay"
        if is_direct and (not source.is_balanced or status.node == peer.node):
            if status.is_ready:
                return "stay"
            self.is_unready, self.ask_others_at = True, min(self.ask_others_at, now)
        if not status.is_ready or status.asked_at < self.began:
            return "undecided"
        # A peer that answers is about to hear of an election too.
        if not self.is_unready and peer.node != NO_NODE:
            is_own_shard = status.node.shard == peer.node.shard
            is_elected = is_own_shard and status.term > peer.term
            if is_direct and is_own_shard and peer.node.number in status.silent:
                return "leave"  # A load balancer may never choose the peer for a ping.
            if is_direct and not source.pings and not (is_elected and peer.leads):
                return "stay"  # It has chosen another node, which proves nothing.
            if is_elected:
                return "leave"
        return "leave" if self._is_left_behind(status, now) else "undecided"

    def _is_left_behind(self, status: Status, now: float) -> bool:
        if status.asked_at - status.age < (self.confirmed_at or self.began):
            return False  # The leader may be silent for everyone.
        took = now - status.asked_at  # Where the other node is slow to answer, this one may be too.
        if self.peer.node == NO_NODE and took <= status.asked_at - self.began:
            return True  # The request has not been sent, so nothing is lost.
        if self.confirmed_at is not None:
            slack = max(self.peer.slack, 2 * took)
            return status.asked_at >= self.confirmed_at + LAST_CHANCE_S + slack
        if self.is_unready or status.asked_at >= self.began + UNANSWERED_S:
            self.confirmed_at, self.ping_at = now, now + LAST_CHANCE_S / 4
        return False

    def rank(self, target: Target) -> tuple[float, bool]:
        """This is lowest for the target to ask next. Only the peer's shard knows its election."""
        is_unlikely = target.is_silent or target.node.shard != self.peer.node.shard
        return (target.pinged_at if target.pinged_at >= self.began else -math.inf), is_unlikely
