"""The error that ends a block says whether its work had returned."""

import asyncio
import pickle
import threading

from fake_node import NodeTest

import holdfast
import holdfast.aio


def lose(lease):
    lease._hold.lose("the test says so")
    return "stored"


class WorkReturned(NodeTest):
    def outcome_of(self, call):
        with self.assertRaises(holdfast.LeaseLost) as caught:
            call()
        return caught.exception.work_returned, caught.exception.result

    def test_a_block_that_ends_normally_has_returned(self):
        def block(work):
            with self.client.lock("a") as lease:
                work(lease)

        self.assertEqual(self.outcome_of(lambda: block(lose)), (True, None))
        checks = self.outcome_of(lambda: block(lambda lease: lose(lease) and lease.check()))
        self.assertEqual(checks, (False, None))

    def test_a_decorated_function_gives_its_result_but_not_to_an_outer_block(self):
        @self.client.locked("a")
        def plain(*, lease):
            return lose(lease)

        @self.client.locked("b")
        def generator(*, lease):
            yield
            return lose(lease)

        self.assertEqual(self.outcome_of(plain), (True, "stored"))
        self.assertEqual(self.outcome_of(lambda: list(generator())), (True, "stored"))
        outer = self.client.locked("outer")(lambda: plain())
        self.assertEqual(self.outcome_of(outer), (False, None))

    def test_a_coroutine_gives_its_result_unless_the_loss_has_cancelled_it(self):
        async def run(cancels):
            async with holdfast.aio.Client(self.node.url, timeout=600) as client:

                @client.locked("a", cancel_on_loss=cancels)
                async def work(*, lease):
                    return await asyncio.sleep(600 * cancels, lose(lease))

                await work()

        self.assertEqual(self.outcome_of(lambda: asyncio.run(run(False))), (True, "stored"))
        self.assertEqual(self.outcome_of(lambda: asyncio.run(run(True))), (False, None))

    def test_an_outer_block_has_not_returned_if_a_group_ends_it(self):
        with self.assertRaises(ExceptionGroup) as caught, self.client.lock("outer"):
            try:
                with self.client.lock("a") as lease:
                    lose(lease)
            except holdfast.LeaseLost as lost:
                raise ExceptionGroup("tasks", [ExceptionGroup("tasks", [lost])]) from None
        self.assertFalse(caught.exception.exceptions[0].exceptions[0].work_returned)

    def test_the_error_can_be_pickled_whatever_the_result_is(self):
        work = self.client.locked("a")(lambda *, lease: lose(lease) and threading.Lock())
        with self.assertRaises(holdfast.LeaseLost) as caught:
            work()
        copy = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual((copy.work_returned, str(copy)), (True, str(caught.exception)))
