"""Bounds the requests in flight, and so the connections of a client. A request takes one lane."""

import threading
from collections import Counter, deque
from dataclasses import dataclass, field

from . import _clock
from ._scope import Signal

LANES_LEAST = 8
LANES_MOST = 128
CROWD = 64
"""With this many waiting acquires, the lanes stay at their least."""


@dataclass(eq=False)
class Lane:
    shard: str
    until: float
    """The lane is void from this time, because a signal handler can raise inside a `finally`."""
    is_open: bool = False
    is_left: bool = False
    signal: Signal = field(default_factory=Signal)


class Lanes:
    def __init__(self) -> None:
        self.limit = LANES_LEAST
        self._busy: set[Lane] = set()
        self.waiting: set[object] = set()
        """The acquires that are in a lock's queue, or will be."""
        self._lock = threading.RLock()
        self._queues: dict[tuple[bool, str], deque[Lane]] = {}

    def enter(self, lane: Lane, is_urgent: bool) -> None:
        with self._lock:
            self._queues.setdefault((not is_urgent, lane.shard), deque()).append(lane)
            self._open()

    def leave(self, lane: Lane, is_served: bool) -> None:
        """`is_served` means that new work was done at once, so more lanes would get more done."""
        with self._lock:
            lane.is_left = True
            self._busy.discard(lane)
            if len(self.waiting) >= CROWD:
                self.limit = LANES_LEAST
            elif is_served and self._queues:
                self.limit = min(self.limit + 1, LANES_MOST)
            self._open()

    def _open(self) -> None:
        """Every shard may have one lane, so that a shard that is down does not stop the others."""
        now = _clock.now()
        if self._queues and len(self._busy) >= self.limit:
            self._busy = {each for each in self._busy if each.until > now}
        while self._queues:
            counts = Counter(each.shard for each in self._busy)
            key = min(self._queues, key=lambda each: (counts[each[1]], each[0]))
            if len(self._busy) >= self.limit and counts[key[1]]:
                return
            queue = self._queues[key]
            if queue and not (lane := queue.popleft()).is_left:
                self._busy.add(lane)
                lane.is_open = True
                lane.signal.notify()
            if not queue:
                self._queues.pop(key, None)
