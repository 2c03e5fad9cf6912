"""Bounds the requests in flight, and so the connections of a client. A request takes one lane."""

import threading
from collections import defaultdict, deque
from dataclasses import dataclass, field
from typing import Literal

from . import _clock
from ._mutex import exclusive
from ._threads import Signal

Kind = Literal["urgent", "ordinary", "may wait", "behind"]
"""Urgent requests go first. The other kinds take turns, so that a burst of one starves no other."""

LANES_LEAST = 8
LANES_MOST = 128
MANY_WAITERS = 64
"""With this many waiting acquires, the number of lanes stays at its minimum."""
UNUSED_S = 0.5
"""A lane that is not used within this time goes to another request."""


@dataclass(eq=False)
class Lane:
    shard: str
    until: float = 0
    """An open lane is void from this time. Its task's event loop may be blocked, or a signal
    handler may have raised inside a `finally`."""
    is_open: bool = False
    is_left: bool = False
    signal: Signal = field(default_factory=Signal)


class Lanes:
    def __init__(self) -> None:
        self.limit = LANES_LEAST
        self._busy: dict[str, set[Lane]] = defaultdict(set)
        self.waiting: set[object] = set()
        """The acquires that are in a lock's queue, or will be."""
        self.lock = threading.RLock()
        self._queues: dict[tuple[Kind, str], deque[Lane]] = {}

    @exclusive
    def enter(self, lane: Lane, kind: Kind) -> None:
        if not self._queues and self._has_room(lane.shard):
            self._give(lane)
        else:
            self._queues.setdefault((kind, lane.shard), deque()).append(lane)
            self._open()

    @exclusive
    def review(self) -> None:
        """Pass void lanes on."""
        now = _clock.now()
        for lanes in list(self._busy.values()):
            for lane in [each for each in lanes if each.until <= now]:
                lanes.discard(lane)
                lane.signal.notify()  # The thread that opened it may have been interrupted.
        self._open()

    @exclusive
    def use(self, lane: Lane, seconds: float) -> bool:
        """Return False if the lane has become void. The request must then enter again."""
        lane.until, lane.is_open = _clock.now() + seconds, lane in self._busy[lane.shard]
        return lane.is_open

    @exclusive
    def leave(self, lane: Lane, is_served: bool) -> None:
        """`is_served` means that new work was done at once, so more lanes would get more done."""
        self._busy[lane.shard].discard(lane)
        if len(self.waiting) >= MANY_WAITERS:
            self.limit = LANES_LEAST
        elif is_served and self._queues:
            self.limit = min(self.limit + 1, LANES_MOST)
        lane.is_left = True
        self._open()

    def in_use(self, shard: str) -> int:
        return len(self._busy.get(shard, ()))

    def _has_room(self, shard: str) -> bool:
        """Every shard may have one lane, so that a shard that is down does not stop the others."""
        return not self._busy[shard] or sum(map(len, self._busy.values())) < self.limit

    def _give(self, lane: Lane) -> None:
        lane.until = _clock.now() + UNUSED_S
        self._busy[lane.shard].add(lane)
        lane.is_open = True
        lane.signal.notify()

    def _open(self) -> None:
        while self._queues:
            key = min(self._queues, key=lambda k: (len(self._busy[k[1]]), k[0] != "urgent"))
            queue = self._queues[key]
            if queue and not queue[0].is_left and not queue[0].is_open:
                if not self._has_room(key[1]):
                    return
                self._give(queue[0])
            if queue:
                queue.popleft()
            # The kind that has had its turn goes to the end.
            del self._queues[key]
            if queue:
                self._queues[key] = queue
