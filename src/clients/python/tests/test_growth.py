"""The work of one call, and that of an idle session, does not grow with what the client holds."""

import asyncio
import contextvars
import sys
import threading
import weakref
from contextlib import ExitStack, contextmanager
from unittest import mock

from fake_node import TTL_MS, NodeTest, RivalTest, wait_for
from test_signals import interrupted

import holdfast
from holdfast import _blocks, _clock
from holdfast._block_index import entries
from holdfast._claims import Claim
from holdfast._hold import Hold
from holdfast._pending import Pending
from holdfast._session import Session

MANY = 300
NAMES = [f"row/{at}" for at in range(MANY)]
AT_ONCE = 10


@contextmanager
def counted_calls():
    """Count the calls of Python functions in this thread, and the steps of its generators."""
    calls = [0]

    def count(frame, event, argument):
        calls[0] += event == "call"

    sys.setprofile(count)
    try:
        yield calls
    finally:
        sys.setprofile(None)


class ManyBlocks(NodeTest):
    def test_a_block_does_not_look_at_all_others(self):
        with ExitStack() as stack:
            list(map(stack.enter_context, map(self.client.lock, NAMES)))
            is_open = _blocks.Block.is_open
            with mock.patch.object(_blocks.Block, "is_open", autospec=True) as looks:
                looks.side_effect = is_open
                with self.client.lock("next"), self.client.lock("row/7", reentrant=True):
                    self.assertLess(looks.call_count, MANY / 4)

    def test_each_of_many_blocks_is_found_in_its_own_context_only(self):
        earlier = contextvars.copy_context()
        with ExitStack() as stack:
            for lease in list(map(stack.enter_context, map(self.client.lock, NAMES))):
                with self.client.lock(lease.name, reentrant=True) as inner:
                    self.assertEqual(inner.token, lease.token)
            self.assertRaises(holdfast.SelfDeadlock, self.client.acquire, "row/0")
            earlier.run(self.client.acquire, "row/0").release()

    def test_ended_blocks_are_forgotten(self):
        with ExitStack() as stack:
            list(map(stack.enter_context, map(self.client.lock, NAMES)))
        with self.client.lock("a") as lease:
            for _ in range(10 * MANY):
                _blocks.begin(lease).end()
            self.assertEqual(len(list(entries(_blocks.begun()))), 2)


class ManyLeases(NodeTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch("holdfast._cleanup.REVIEWED_MAX", AT_ONCE))
        self.leases = list(map(self.client.acquire, NAMES))
        self.session = self.leases[0]._hold.session

    def test_a_tick_does_not_look_at_all_leases_and_acquires(self):
        session, core = self.session, self.client._core
        with session.lock:
            for at in range(MANY):
                asked, claim = {"request_id": f"r{at}", "wait_ms": 1}, Claim(("a",), core.claims)
                session.expect(Pending(asked, claim, False, _clock.now() + 3600, weakref.ref(core)))
            with counted_calls() as calls:
                session._tick(_clock.now())
                session.cleanup.find_abandoned()
                session.waits.resume()
            session.pending.clear()
        self.assertLess(calls[0], MANY / 2)

    def test_the_review_reaches_every_lease_in_turn(self):
        with self.session.lock:
            for lease in self.leases[::50]:
                lease._hold.caller = lambda: None
            for _ in range(2 * MANY // AT_ONCE):
                self.session.cleanup.find_abandoned()
            self.assertEqual([e for e in self.leases if e.state != "held"], self.leases[::50])

    def test_an_interrupted_loss_is_announced_at_the_next_tick(self):
        def is_announcing(frame, event, function):
            return event == "call" and frame.f_code is Hold.announce_loss.__code__

        lease, told = self.leases[MANY // 2], threading.Event()
        lease._hold.when_lost(told.set)
        with self.session.lock:
            with interrupted(is_announcing, 0):
                lease._hold.lose("it was taken")
            self.assertFalse(told.is_set())
            self.session.cleanup.find_abandoned()
            self.assertTrue(told.is_set())

    def test_a_page_of_unknown_leases_wakes_the_acquires_once(self):
        rows = [{"lease_id": f"unknown{at}", "since": 0} for at in range(MANY)]
        page = {"leases": rows, "next_token": 1, "cluster_time": 10_000}
        self.node.scripts["/leases?"] = lambda: page
        with mock.patch.object(self.session, "resend") as resend:
            self.session.cleanup.compare()
        self.assertEqual(resend.call_count, 1)


class CancelledOpenings(NodeTest):
    def test_the_session_of_a_cancelled_detachable_acquire_is_closed(self):
        self.enterContext(mock.patch("holdfast._session.IDLE_S", 3600))
        gate, tasks = self.hold_back("POST /v1/sessions"), holdfast.aio.Client._over(self.client)

        async def cancel():
            call = asyncio.create_task(tasks.acquire("a", detachable=True))
            await asyncio.to_thread(wait_for, lambda: self.node.saw("POST /v1/sessions"))
            call.cancel()
            await asyncio.wait([call])

        asyncio.run(cancel())
        gate.set()
        wait_for(lambda: self.node.saw("DELETE /v1/sessions/"))


class ManySessions(RivalTest):
    """Each detachable lease has a session."""

    def setUp(self):
        super().setUp()
        self.sessions = self.client._core.sessions
        self.leases = [self.client.acquire(each, detachable=True) for each in NAMES[:40]]

    def test_a_call_does_not_look_at_the_sessions_of_other_leases(self):
        looks = []
        is_detached = property(
            lambda _: looks.append(1), lambda each, value: vars(each).update(is_detached=value)
        )
        with mock.patch.object(Session, "is_detached", is_detached, create=True):
            for each in NAMES[40:80]:
                self.leases.append(self.client.acquire(each, detachable=True))
        self.assertLess(len(looks), 10 * 40)

    def test_ended_sessions_are_forgotten(self):
        for each in self.leases:
            each.detach()
        for each in NAMES[40:80]:
            self.client.acquire(each, detachable=True).detach()
        self.assertLess(len(self.sessions.all()), 10)

    def test_a_tick_comes_within_a_second_for_each_2000_leases(self):
        with mock.patch("holdfast._reserve.Reserves.users", 6000):
            self.assertLessEqual(self.leases[0]._hold.session._tick_s(), 3)

    def test_they_share_their_ticks_and_still_notice_a_suspend(self):
        self.enterContext(mock.patch("holdfast._session.TICKING_MAX", 0.001))
        lease, told = self.leases[0], threading.Event()
        session = lease._hold.session
        lease.on_lost(lambda _: told.set())
        wait_for(lambda: session._wake_at > _clock.now() + 600)
        now = _clock.now
        with mock.patch.object(_clock, "now", lambda: now() + 2 * TTL_MS / 1000):
            self.assertTrue(told.wait(120))
