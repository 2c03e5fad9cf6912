"""An event loop is closed while its tasks wait for a lock, hold one or release one."""

import asyncio
import gc
import logging
import threading
from contextlib import AsyncExitStack
from unittest import mock

from fake_node import NodeTest, refusal, wait_for

import holdfast
import holdfast.aio
from holdfast._threads import listening


class ClosedLoops(NodeTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.object(logging.getLogger("asyncio"), "disabled", True))
        self.tasks, self.loop = holdfast.aio.Client._over(self.client), asyncio.new_event_loop()
        self.addCleanup(self.loop.close)

    def run_until(self, condition, work):
        """The test keeps the task, so that the garbage collector cannot end it."""
        self.task = self.loop.create_task(work)
        self.task._log_destroy_pending = False
        self.loop.run_until_complete(asyncio.to_thread(wait_for, condition))

    def review(self, lease):
        gc.collect()
        with (session := lease._hold.session).lock:
            session.cleanup.find_abandoned()

    def test_a_wait_is_cancelled(self):
        self.node.busy.add("a")
        self.run_until(lambda: self.node.streams, self.tasks.acquire("a", wait=None))
        self.loop.close()
        wait_for(lambda: self.node.cancelled == set(self.node.acquires))
        wait_for(lambda: not self.client._core.claims._by_name)

    def test_a_log_handler_that_blocks_hides_no_suspend(self):
        self.node.busy.add("a")
        self.run_until(lambda: self.node.streams, self.tasks.acquire("a", wait=None))
        logs, gate, is_noticed = threading.Event(), threading.Event(), threading.Event()
        self.addCleanup(gate.set)
        self.enterContext(mock.patch("holdfast._tasks.log")).warning = lambda _: (
            logs.set() or gate.wait()
        )
        with listening(is_noticed.set, [self.client._core.scope.process.surprise]):
            self.loop.close()
            wait_for(logs.is_set)
            self.skipped += 1
            wait_for(is_noticed.is_set)

    def test_a_grant_that_the_task_has_not_taken_is_released_as_unused(self):
        self.node.busy.add("a")
        self.run_until(lambda: self.node.streams, self.tasks.acquire("a", wait=None, min_hold=9))
        self.node.end_wait("a")
        (pending,) = self.client._core.sessions.all()[0].pending.values()
        wait_for(lambda: pending.result)
        self.loop.close()
        wait_for(lambda: self.node.saw("DELETE /v1/leases/a?unused=true"))

    def test_the_lease_of_a_block_is_kept_because_its_work_may_go_on_in_a_thread(self):
        leases = []

        async def work():
            async with self.tasks.lock("a", lock_delay=9), self.tasks.lock("a", reentrant=True):
                async with await self.tasks.acquire("b") as lease:
                    leases.append(lease)
                    await asyncio.Event().wait()

        self.run_until(lambda: leases, work())
        self.enterContext(mock.patch("holdfast._closing.STOP_S", 3600))
        with self.assertLogs("holdfast", "WARNING") as logs:
            self.loop.close()
            self.review(leases[0])
            self.review(leases[0])
            self.assertEqual(leases[0].state, "held")
            asyncio.run(self.tasks.close())
        self.assertEqual(sum("inside the block of" in each for each in logs.output), 2)
        self.assertEqual(self.node.saw("DELETE"), [])

    def test_a_release_goes_on(self):
        lease = self.loop.run_until_complete(self.tasks.acquire("a"))
        self.node.scripts["DELETE"] = lambda: refusal("NO_QUORUM", retry_after_ms=500_000)
        self.run_until(lambda: self.node.saw("DELETE"), lease.release())
        wait_for(lambda: not self.client._core.transport.lanes._busy["main"])
        self.node.scripts.clear()
        self.loop.close()
        wait_for(lambda: len(self.node.saw("DELETE /v1/leases/a")) == 2)

    def test_a_lease_that_a_finished_task_has_passed_on_stays_held(self):
        async def enter():
            return await stack.enter_async_context(await self.tasks.acquire("b"))

        stack = AsyncExitStack()
        leases = [self.loop.run_until_complete(each) for each in (self.tasks.acquire("a"), enter())]
        self.loop.close()
        self.review(leases[0])
        self.assertEqual([each.state for each in leases], ["held", "held"])
        asyncio.run(stack.aclose())
        self.assertEqual(self.node.saw("DELETE"), ["DELETE /v1/leases/b"])
