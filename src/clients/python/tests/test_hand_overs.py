"""An acquire that is far behind other claims of its client goes with the next release."""

from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import test_batches
from fake_node import wait_for

import holdfast


class HandOvers(test_batches.BatchTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch("holdfast._transport.BATCH_CALLS_MIN", 4))
        self.pool = ThreadPoolExecutor(1)
        self.addCleanup(self.pool.shutdown, wait=False)

    def readers(self, count, name="a"):
        return [self.client.acquire(name, shared=True) for _ in range(count)]

    def test_it_shares_a_request_with_the_release(self):
        first, second = self.readers(2)
        self.enterContext(mock.patch("holdfast._batches.LINGER_S", 600))
        writer = self.pool.submit(self.client.acquire, "a", wait=600)
        batches = self.client._core.transport._batches
        wait_for(lambda: batches and batches["main"].has_lingering())
        first.release()
        self.assertEqual([next(iter(each)) for each in self.batches[0]], ["release", "acquire"])
        second.release()
        self.assertEqual(writer.result().mode, "exclusive")

    def test_it_queues_although_no_release_comes(self):
        readers = self.readers(2)
        writer = self.pool.submit(self.client.acquire, "a", wait=600)
        wait_for(lambda: self.rival.get("a").waiters)
        for each in readers:
            each.release()
        self.assertEqual(writer.result().mode, "exclusive")

    def test_an_acquire_that_may_end_soon_goes_alone(self):
        self.readers(3)
        with self.assertRaises(holdfast.LockBusy):
            self.client.acquire("a", wait=0)
        with self.assertRaises(holdfast.WaitTimeout):
            self.client.acquire("a", wait=0.01)
        (reader,) = self.readers(1, "b")
        writer = self.pool.submit(self.client.acquire, "b", wait=600)
        wait_for(lambda: self.rival.get("b").waiters)
        reader.release()
        self.assertEqual((writer.result().name, self.batches), ("b", []))
