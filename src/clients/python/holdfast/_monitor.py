"""Finds the attempts that wait for a silent node, and moves them to one that serves.

One thread looks after all attempts of a client, and all probes share its pings of other nodes. An
attempt that is answered in time costs only its entry in a dictionary. Without threads, only
timeouts apply.
"""

import math
import random
import threading
from contextlib import suppress

from . import _clock
from ._http import Connections
from ._mutex import Gate
from ._names import Names
from ._peers import NO_NODE, SLOWDOWN_MAX_S, Attempt, Node, Peer, Peers, Target
from ._pings import Pings
from ._probe import Probe, Status
from ._process import Process
from ._route import Route
from ._scope import Scope
from ._sockets import shut_down
from ._threads import listening, start_thread

LATE_S = 0.35
"""A ping may need a new connection, which a stall of 250 ms must not cause."""
LATE_JITTER_S = 0.1
QUIET_S = 1.5
"""A node that owes no answer is pinged after this silence."""
POLL_S = 0.05
"""One of the nodes that answer is asked this often."""
NEXT_NODE_S = 0.1
"""Until one answers, a further one is asked this often."""
PING_AGAIN_S = 0.2
STRAY_S = 0.1
"""No request counts as a stray before this time."""
STRAYS_MAX = 5
"""A balancer may well choose a silent node so often in a row."""
ABANDONED_S = 2
"""An attempt without a socket is dropped at this age. A signal handler has skipped its end."""
LINGER_S = 1
"""The thread ends after this long without work."""


def _has_strayed(attempt: Attempt, now: float) -> bool:
    """Say whether to repeat the attempt without a ping.

    A load balancer that is known to have a silent node may choose that one again and again, for the
    pings too.
    """
    target = attempt.peer.target
    is_suspect = now < target.strays_until and not attempt.is_idle and attempt.cuts < STRAYS_MAX
    is_late = now - attempt.since >= max(STRAY_S, 4 * target.usual_s)
    return is_suspect and is_late and not attempt.is_hedged


class Monitor:
    """Other threads call only `seek` and `close`, and the callbacks of `Peers`."""

    def __init__(
        self,
        process: Process,
        names: Names,
        peers: Peers,
        pings: Pings,
        routes: dict[str, Route],
        pools: tuple[Connections, Connections],
    ) -> None:
        self._process, self._names, self._peers, self._pings = process, names, peers, pings
        self._routes, self._pools = routes, pools
        self._scope = Scope(process)
        self._running = threading.Lock()
        self._jitter = random.uniform(0, LATE_JITTER_S)
        self._probes: dict[Peer, Probe] = {}
        self._sought: dict[Route, Node] = {}
        self._dial_at = self._poll_at = -math.inf
        peers.on_wait, peers.on_wait_for_silent = self._start, pings.signal.notify

    def seek(self, route: Route, leader: Node) -> None:
        """Ping the leader's endpoint, or all if that is unknown. Its answer moves the route."""
        self._sought[route] = leader
        self._start()
        self._pings.signal.notify()

    def close(self) -> None:
        """End the pings and the thread. A later attempt starts it again."""
        scope, self._scope, self._peers.used_at = self._scope, Scope(self._process), -math.inf
        self._sought.clear()
        scope.cancel()
        self._pings.signal.notify()

    def _start(self) -> None:
        if not self._running.locked():
            with suppress(RuntimeError):
                start_thread(self._run)

    def _has_work(self) -> bool:
        is_recent = _clock.now() - self._peers.used_at < LINGER_S
        has_work = self._peers.attempts or self._sought or self._pings.unanswered or is_recent
        return bool(has_work) and not self._process.is_inherited()

    def _run(self) -> None:
        # An attempt that comes just before the release starts no thread, so look again after it.
        while self._has_work() and self._running.acquire(blocking=False):
            try:
                while self._has_work():
                    gate = Gate()
                    with listening(gate.open, [self._pings.signal]):
                        until = self._tick()
                        if self._has_work():
                            gate.wait(min(LINGER_S, until - _clock.now()))
                self._probes.clear()
                self._pings.close_spares((), math.inf)
            finally:
                self._running.release()

    def _tick(self) -> float:
        """Return when to look again, which is before any new attempt can be late."""
        scope = self._scope  # After a close, what was read before it must start no ping.
        for probe in [each for each in self._probes.values() if each.peer.heard_at > each.began]:
            self._end(probe)
        for target, status in self._pings.answers():
            self._on_status(target, status)
        for route, leader in self._sought.copy().items():
            self._sought.pop(route, None)
            targets = [self._peers.target(each) for each in route.endpoints]
            for target in [e for e in targets if e.node == leader and not e.is_silent] or targets:
                self._pings.start(scope, target)
        now, late, attempts = _clock.now(), dict[Peer, Attempt](), self._peers.attempts.copy()
        until = now + (POLL_S / 2 if self._peers.may_stray(now) else LATE_S)
        for attempt in attempts:
            if (sock := attempt.sock) is None or sock.fileno() < 0:
                if now - attempt.since > ABANDONED_S:
                    self._peers.forget(attempt)
            elif attempt.moves_to:
                self._interrupt(attempt)  # A shutdown just before a connect has no effect.
            elif _has_strayed(attempt, now):
                attempt.has_strayed, attempt.moves_to = True, attempt.peer.target.endpoint
                self._interrupt(attempt)
            elif (due := self._due_at(attempt)) > now:
                until = min(until, due)
            elif attempt.peer not in late or not attempt.is_idle:
                late[attempt.peer] = attempt
        for probe in [each for each in self._probes.values() if each.peer not in late]:
            self._end(probe)
        if late:
            self._probe(scope, late, now)
            return now + POLL_S / 2
        self._pings.close_spares({each.peer.target for each in attempts}, now - LINGER_S)
        return until

    def _due_at(self, attempt: Attempt) -> float:
        """Return when the attempt calls for a probe."""
        peer, since = attempt.peer, attempt.since
        if attempt.is_idle:
            return max(since, peer.heard_at, peer.probed_at) + QUIET_S
        is_suspect = peer.target.is_silent and not peer.target.is_balanced
        if is_suspect and not attempt.cuts and peer.probed_at <= since:
            return since
        # The time doubles, so that a call also gets through where every connection is slow.
        may_stray = _clock.now() < peer.target.strays_until
        doublings = max(0, attempt.cuts - STRAYS_MAX) if may_stray else attempt.cuts
        due = since + (LATE_S + self._jitter) * 2.0 ** min(doublings, 4) + peer.slack
        return max(due, peer.probed_at + max(NEXT_NODE_S, (peer.probed_at - since) / 4))

    def _probe(self, scope: Scope, late: dict[Peer, Attempt], now: float) -> None:
        for peer, attempt in late.items():
            others_at = now + (LATE_S + self._jitter if attempt.is_idle else NEXT_NODE_S)
            probe = self._probes.setdefault(peer, Probe(peer, now, math.inf))
            probe.ask_others_at = min(probe.ask_others_at, others_at + peer.slack)
            again_at = now + PING_AGAIN_S + peer.target.slowdown(now)
            if now >= probe.ask_others_at:
                peer.target.doubted_at = now
            if now >= probe.ping_at:
                self._pings.start(scope, peer.target)
                probe.ping_at = max(probe.ask_others_at, again_at)
        if asking := [each for each in self._probes.values() if now >= each.ask_others_at]:
            routes, probed = {late[e.peer].route for e in asking}, {each.target for each in late}
            targets = [each for route in routes for each in self._peers.targets(route)]
            others = [each for each in targets if not each.pings and each not in probed]
            self._ask_others(scope, asking[-1], others, now)

    def _ask_others(self, scope: Scope, probe: Probe, others: list[Target], now: float) -> None:
        """Poll the nodes that answer, in turn. Add others, because the first may be cut off too."""
        polled = [each for each in others if each.answered_at >= probe.began and not each.is_silent]
        rest = [each for each in others if each not in polled]
        pause = probe.peer.target.slowdown(now)
        if polled and now >= self._poll_at:
            self._pings.start(scope, min(polled, key=probe.rank))
            self._poll_at = now + POLL_S + pause
        if rest and now >= self._dial_at + (NEXT_NODE_S if polled else 0):
            self._pings.start(scope, min(rest, key=probe.rank))
            self._dial_at = now + NEXT_NODE_S + pause

    def _end(self, probe: Probe) -> None:
        probe.peer.probed_at = _clock.now()
        del self._probes[probe.peer]

    def _on_status(self, source: Target, status: Status) -> None:
        if status.term:
            source.on_answer(status.node)
            source.answered_at = status.asked_at
            if status.silent:
                source.on_silent_node()
        # Nodes that are slow to answer a ping are asked less often.
        lag = min(_clock.now() - status.asked_at, SLOWDOWN_MAX_S)
        self._poll_at = max(self._poll_at, _clock.now() + lag)
        is_other_node = source.is_balanced and source.peers.get(status.node) not in self._probes
        for probe in list(self._probes.values()):
            verdict = probe.judge(source, status, _clock.now())
            if verdict == "stay":
                self._end(probe)
                probe.peer.probed_at += lag
                self._resend(probe.peer, status)
            elif verdict == "leave":
                self._end(probe)
                self._leave(probe.peer, source)
        if is_other_node:
            self._pings.close_spare(source)  # A new connection may reach the node in question.
        if status.is_ready and status.leads and (route := self._routes.get(status.node.shard)):
            route.on_leader(source.endpoint)

    def _resend(self, peer: Peer, status: Status) -> None:
        """Cut short the late requests that may be with a former leader or a silent follower."""
        if not status.is_ready or status.node.shard != peer.node.shard:
            return
        still_leads = peer.leads and status.term == peer.term
        peer.term = status.term
        peer.leads = still_leads or (status.leads and status.node == peer.node)
        for attempt in self._peers.attempts.copy():
            is_late = not attempt.is_idle and status.asked_at - attempt.since >= LATE_S
            may_be_lost = attempt.term < status.term or (peer.target.is_balanced and status.silent)
            if attempt.peer is peer and is_late and may_be_lost:
                peer.target.on_silent_node()
                attempt.moves_to = peer.target.endpoint

    def _leave(self, peer: Peer, to: Target) -> None:
        """Move everything that waits for a peer, and all later requests, to another target."""
        left = peer.target
        left.is_silent = True
        left.on_silent_node()
        self._names.of(left.endpoint).note(left.address, True)
        self._names.of(to.endpoint).prefer(to.address)
        for pool in self._pools:
            pool.drop_idle()
        # Through a load balancer, a new connection might lead to the silent node again.
        if to.is_balanced and (spare := self._pings.take_spare(to)) and spare.sock:
            self._pools[0].adopt(to.endpoint, spare)
        for route in self._routes.copy().values():
            route.move(left.endpoint, to.endpoint)
        for attempt in self._peers.attempts.copy():
            if attempt.peer in (peer, left.peers.get(NO_NODE)):
                attempt.moves_to = to.endpoint

    def _interrupt(self, attempt: Attempt) -> None:
        # In a child, a shutdown would end the parent's connection.
        if not self._process.is_inherited() and (sock := attempt.sock):
            shut_down(sock)
