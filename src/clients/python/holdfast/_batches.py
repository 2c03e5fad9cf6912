"""Sends the acquires and releases of overlapping calls together, as one request.

A batch is one attempt of each of its calls, and only ever the first. A call that it does not
decide goes on alone, by the rules of `Transport.call`.

Callers only append to a queue and open a gate, so a signal handler may interrupt them anywhere.
One thread for each shard takes the items, and workers send them. So a task needs no thread, and a
blocked event loop holds up no other caller.

A small batch costs the cluster a whole commit. So a batch begins when as many calls are queued as
are away: in flight, or answered and yet to run. Busy callers then form two halves, and the cluster
serves one while this process runs the other.
"""

import copy
import math
import threading
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from . import _clock
from ._batch_items import Item
from ._config import Endpoint
from ._errors import ClientClosed, HoldfastError, is_retried
from ._http import Reply, Request
from ._lanes import Kind
from ._mutex import Gate
from ._peers import Attempt
from ._route import Route
from ._scope import Job, Scope
from ._threads import start_thread
from ._workers import IDLE_S, Workers

BATCH_CALLS_MIN = 4
"""Fewer calls are quicker alone, because a batch passes through two other threads."""
ITEMS_MAX = 256
ITEM_BYTES_MAX = 12 << 10
BATCHES_MAX = 4
NEAR_S = 0.02
"""No call waits for others to join its batch for longer than this."""
LINGER_S = 0.003
"""An exclusive acquire behind two claims of this client waits this long for a call to go with,
which is usually the next release. A hand-over then costs one request and one commit. Behind only
one claim, the lock could be free meanwhile."""
PAUSE_S, PAUSE_ITEMS_LEAST = 0.001, 16
"""The task that completes a batch of this size waits for its write, but for no longer than this."""
START_S = 0.1
"""A thread that has not begun after this time is started again."""

Send = Callable[[Endpoint, Request, float], Reply]


@dataclass(eq=False)
class _Batch:
    route: Route
    endpoint: Endpoint
    items: list[Item] = field(default_factory=list)
    size: int = 0
    secret: str = ""
    ended_at: float = math.inf
    away: set[Item] = field(default_factory=set)
    """The items whose callers have not gone on."""

    def encode(self) -> bytes:
        """This runs just before the write. A credential may have blocked for any time by then."""
        now = _clock.now()
        self.items = [each for each in self.items if not each.is_left and now < each.deadline]
        if not self.items:
            raise ClientClosed("all calls have left their batch")
        return b'{"requests":[%b]}' % b",".join([each.text for each in self.items])


class Batches:
    """The batches of one shard."""

    def __init__(
        self, shard: str, routes: dict[str, Route], scope: Scope, workers: Workers, send: Send
    ) -> None:
        self._shard, self._routes, self._scope = shard, routes, scope
        self._workers, self._send = workers, send
        self._urgent: deque[Item] = deque()
        self._behind: deque[Item] = deque()
        self._queues: dict[Kind | None, deque[Item]] = {
            "ordinary": deque(),
            "may wait": deque(),
            "behind": self._behind,
            "urgent": self._urgent,
        }
        self._turns = deque(each for each in self._queues.values() if each is not self._urgent)
        self._in_flight: set[_Batch] = set()
        self._recent: tuple[_Batch, ...] = ()
        """Batches whose callers may not have resumed. Only the thread that takes items sets it."""
        self._is_idle = True
        """False while that thread will look at the queues again within `NEAR_S` by itself."""
        self._written, self._may_pause = Gate(), False
        """A task pauses at most once for each batch that was written, so a stall delays no loop."""
        self._gate, self._taking = Gate(), threading.Lock()
        self._started_at = -math.inf
        self.batches_until = 0.0
        """Until then, a call joins a batch although no other is under way."""

    def add(self, item: Item, is_of_task: bool) -> bool:
        """Return False if no thread can be started."""
        self._queues[item.request.lane].append(item)
        if not self._is_worth_a_batch(queued := self._queued()):
            return not self._is_idle or self.wake()
        if is_of_task and self._may_pause and queued >= PAUSE_ITEMS_LEAST:
            # An event loop would keep the GIL until all its tasks have run, and so delay the write.
            self._may_pause = False
            self._written.wait(0)
            self._gate.open()
            self._written.wait(PAUSE_S)
        return self.wake()

    def on_resumed(self, item: Item) -> None:
        """Note that a caller has resumed. After the last of a batch, the next batch may go."""
        if away := item.away:
            away.discard(item)
            if not away and self._is_worth_a_batch(self._queued()):
                self._gate.open()

    def has_lingering(self) -> bool:
        try:
            return bool(self._behind) and self._behind[0].request.may_linger
        except IndexError:  # The sender has taken it.
            return False

    def _is_worth_a_batch(self, queued: int) -> bool:
        if queued == 1 and self.has_lingering():
            return False
        away = 0
        for batch in self._recent:
            away += len(batch.away)
        return queued > 0 and (queued >= away or queued >= ITEMS_MAX)

    def wake(self) -> bool:
        """Make sure that the queued items are taken. Return False if no thread can be started."""
        self._gate.open()
        if self._taking.locked() or _clock.now() < self._started_at + START_S or not self._queued():
            return True
        try:
            start_thread(self._take_all)
        except RuntimeError:
            return False
        self._started_at = _clock.now()
        return True

    def _queued(self) -> int:
        first, second, third, fourth = self._queues.values()
        return len(first) + len(second) + len(third) + len(fourth)

    def _take_all(self) -> None:
        # An item that is added as this thread ends is seen either here or by its caller's `wake`.
        while not self._scope.is_cancelled and self._queued():
            if not self._taking.acquire(blocking=False):
                return
            try:
                self._take_until_idle()
            finally:
                self._is_idle, self._recent, self._started_at = True, (), -math.inf
                self._taking.release()

    def _take_until_idle(self) -> None:
        used_at, due_at, releases_only = _clock.now(), math.inf, False
        while not self._scope.is_cancelled and (now := _clock.now()) < used_at + IDLE_S:
            self._is_idle = True  # This comes before the look, so that no item is missed.
            self._recent = tuple(e for e in self._recent if e.away and now < e.ended_at + NEAR_S)
            queued, batches = self._queued(), list(self._in_flight)
            if queued + sum(len(each.items) for each in batches) >= BATCH_CALLS_MIN:
                self.batches_until = now + NEAR_S
            if not queued:
                due_at = math.inf
                self._gate.wait(IDLE_S)
                used_at = _clock.now() if self._queued() else used_at
                continue
            used_at, due_at = now, min(due_at, now + (LINGER_S if self.has_lingering() else NEAR_S))
            if len(batches) >= BATCHES_MAX:
                self._gate.wait(IDLE_S / 2)
            elif now < due_at and not self._is_worth_a_batch(self._queued()):
                self._is_idle = False
                self._gate.wait(due_at - now)
            else:
                # Every other batch is open to acquires, so that releases cannot starve them.
                releases_only = not releases_only and now >= due_at and bool(self._urgent)
                self._begin(self._take(now, releases_only))
                due_at = due_at if self._queued() else math.inf
            used_at = _clock.now()

    def _next(self, releases_only: bool) -> Item | None:
        """Releases go first. The other kinds take turns, so that a burst starves none of them."""
        if self._urgent:
            return self._urgent.popleft()
        for _ in range(0 if releases_only else len(self._turns)):
            self._turns.rotate()
            if self._turns[0]:
                return self._turns[0].popleft()
        return None

    def _take(self, now: float, releases_only: bool) -> _Batch:
        """Fill a batch. `releases_only` is for a slow node, which serves such batches first."""
        route = self._routes[self._shard]
        batch = _Batch(route, route.preferred)
        room = route.batching.room(batch.endpoint)
        while len(batch.items) < ITEMS_MAX and (item := self._next(releases_only)):
            if now >= item.until or not item.claim():
                continue
            batch.secret = batch.secret or item.request.secret
            if room and (not batch.items or item.token == batch.items[0].token):
                item.encode(batch.secret)
            if not 0 < len(item.text) <= ITEM_BYTES_MAX:
                item.end("alone", False)
                continue
            batch.items.append(item)
            item.away = batch.away
            batch.away.add(item)
            batch.size += len(item.text)
            if batch.size >= room:
                break
        return batch

    def _begin(self, batch: _Batch) -> None:
        if not batch.items:
            return
        self._in_flight.add(batch)
        self._recent += (batch,)
        job = Job(partial(self._deliver, batch))
        try:
            self._workers.submit(job)
        except RuntimeError:
            job()

    def _encode(self, batch: _Batch) -> bytes:
        text, self._may_pause = batch.encode(), True
        self._written.open()  # This thread has the GIL until it writes.
        return text

    def _deliver(self, batch: _Batch) -> None:
        request = Request("POST", "/v1/batch", "statuses", shard=self._shard, secret=batch.secret)
        request.encode, request.token = partial(self._encode, batch), batch.items[0].token
        request.attempt = attempt = Attempt(batch.route, 0)
        for item in batch.items:
            item.endpoint, item.attempt = batch.endpoint, attempt
        try:
            seconds = max(each.deadline for each in batch.items) - _clock.now()
            self._share_reply(batch, self._send(batch.endpoint, request, max(0.001, seconds)))
        except HoldfastError as fault:
            if batch.items:
                self._share_fault(batch, request, fault)
        finally:
            self._in_flight.discard(batch)
            batch.ended_at = _clock.now()
            # After a fork, these callers are not this process's to wake.
            for item in [] if self._scope.is_cancelled else batch.items:
                if not item.outcome:
                    item.end("alone", request.is_in_doubt)
            if self._queued():
                self._gate.open()

    def _share_reply(self, batch: _Batch, reply: Reply) -> None:
        statuses, results = reply.body["statuses"], reply.body.get("results")
        if len(batch.items) >= BATCH_CALLS_MIN:
            self.batches_until = _clock.now() + NEAR_S
        is_whole = isinstance(statuses, list) and isinstance(results, list)
        if not is_whole or not len(statuses) == len(results or ()) == len(batch.items):
            return batch.route.batching.pause(batch.endpoint, batch.size, is_refused=False)
        batch.route.batching.on_served(batch.endpoint, batch.size)
        for item, status, body in zip(batch.items, statuses, results or (), strict=True):
            if not item.read(reply, status, body):
                batch.route.batching.pause(batch.endpoint, 0, is_refused=False)

    def _share_fault(self, batch: _Batch, request: Request, fault: HoldfastError) -> None:
        # OVERLOADED may be that of the queue of batches, which a release should not wait for.
        is_ordinary = bool(fault.details) and fault.code != "OVERLOADED" and is_retried(fault)
        if not is_ordinary:
            batch.route.batching.pause(batch.endpoint, batch.size, request.status // 100 == 4)
        if is_ordinary or (is_retried(fault) and not request.status):
            for item in batch.items:
                item.fault = copy.copy(fault)
                item.end("failed", request.is_in_doubt)
