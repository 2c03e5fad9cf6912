"""The garbage collector frees no lock on which work may rely."""

import asyncio
import gc
from contextlib import ExitStack

from fake_node import NodeTest, wait_for
from test_signals import interrupted

import holdfast
import holdfast.aio


class Collected(NodeTest):
    def state_after_review(self, lease):
        with (session := lease._hold.session).lock:
            session.cleanup.find_abandoned()
        return lease.state

    def test_a_block_whose_manager_is_dropped_keeps_its_lock_with_a_warning(self):
        with self.assertLogs("holdfast", "WARNING") as logs:
            leases = [self.client.lock("a").__enter__()]
            leases.append(ExitStack().enter_context(self.client.lock("b")))
            gc.collect()
            self.assertEqual(list(map(self.state_after_review, leases)), ["held", "held"])
            wait_for(lambda: len(logs.output) == 2)
        for lease in leases:
            lease.release()
        wait_for(lambda: len(self.node.saw("DELETE /v1/leases")) == 2)

    def test_a_with_statement_whose_exit_is_skipped_gives_its_lock_up(self):
        def is_leaving(frame, event, function):
            return event == "call" and frame.f_code is holdfast._client.Lock.__exit__.__code__

        with interrupted(is_leaving, 0), self.client.lock("a"):
            pass
        with self.client.acquire("b"):
            with interrupted(is_leaving, 0), self.client.lock("b", reentrant=True):
                pass
            gc.collect()
        wait_for(lambda: len(self.node.saw("DELETE /v1/leases")) == 2)

    def test_a_generator_in_a_cycle_holds_its_lock_until_its_block_has_ended(self):
        def rows(cycle):
            with self.client.lock("a") as lease:
                try:
                    yield
                finally:
                    states.append(self.state_after_review(lease))

        states, cycle = [], []
        cycle.append(rows(cycle))
        next(cycle[0])
        del cycle
        gc.collect()
        self.assertEqual((states, len(self.node.saw("DELETE"))), (["held"], 1))

    def test_so_does_a_generator_that_asyncio_closes_at_its_end(self):
        async def rows():
            async with holdfast.aio.Client._over(self.client).lock("a") as lease:
                try:
                    yield
                finally:
                    await asyncio.sleep(0)
                    states.append(self.state_after_review(lease))

        async def main():
            await anext(unfinished)

        states, unfinished = [], rows()
        asyncio.run(main())
        self.assertEqual((states, len(self.node.saw("DELETE"))), (["held"], 1))
