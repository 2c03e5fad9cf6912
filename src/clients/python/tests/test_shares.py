"""A release inside reentrant blocks ends only its own share of the lease."""

import asyncio
import gc
import queue

from fake_node import NodeTest

import holdfast
import holdfast.aio


class Shares(NodeTest):
    def releases(self):
        return self.node.saw("DELETE /v1/leases")

    def test_an_inner_release_leaves_the_lock_to_the_outer_block(self):
        with self.client.lock("a") as outer:
            with self.client.lock("a", reentrant=True) as inner:
                inner.release()
                inner.release()
                self.assertEqual((inner.state, inner.remaining()), ("released", 0))
                self.assertRaisesRegex(holdfast.LeaseLost, "was released", inner.check)
            self.assertEqual((outer.state, self.releases()), ("held", []))
        self.assertEqual(self.releases(), ["DELETE /v1/leases/a"])

    def test_so_does_a_release_after_the_inner_block(self):
        with self.client.acquire("a") as outer:
            with self.client.lock("a", reentrant=True) as inner:
                pass
            inner.release()
            self.assertEqual((outer.state, self.releases()), ("held", []))

    def test_an_outer_release_leaves_the_lock_to_the_inner_block(self):
        with self.client.lock("a") as outer:
            with self.client.lock("a", reentrant=True) as inner:
                outer.release()
                self.assertEqual((outer.state, inner.state), ("released", "held"))
            self.assertEqual(self.releases(), ["DELETE /v1/leases/a"])

    def test_the_last_release_is_unfinished_if_any_was(self):
        @self.client.locked("a", reentrant=True)
        def fail(*, lease):
            lease.release(unfinished=True)

        with self.client.lock("a", lock_delay=5):
            fail()
            self.assertEqual(self.releases(), [])
        self.assertEqual(self.releases(), ["DELETE /v1/leases/a?unfinished=true"])

    def test_the_same_holds_for_tasks(self):
        client = holdfast.aio.Client._over(self.client)

        async def work():
            async with client.lock("a", lock_delay=5) as outer:
                async with client.lock("a", reentrant=True) as inner:
                    await inner.release(unfinished=True)
                return outer.state, inner.state, self.releases()

        self.assertEqual(asyncio.run(work()), ("held", "released", []))
        self.assertEqual(self.releases(), ["DELETE /v1/leases/a?unfinished=true"])

    def test_a_released_share_hears_of_no_later_loss(self):
        heard = queue.Queue()
        with self.assertRaises(holdfast.LeaseLost), self.client.lock("a") as outer:
            with self.client.lock("a", reentrant=True) as inner:
                inner.on_lost(lambda _: heard.put("inner"))
                inner.release()
                outer.on_lost(lambda _: heard.put("outer"))
                self.client._lose("a", {"cause": "forced"})
        self.client.close()
        self.wait_for_threads()
        self.assertEqual((inner.state, list(heard.queue)), ("released", ["outer"]))

    def test_a_block_that_outlasts_the_outer_one_is_not_taken_for_abandoned(self):
        def rows():
            with self.client.lock("a", reentrant=True) as lease:
                yield lease

        with self.client.lock("a"):
            lease = next(later := rows())
        gc.collect()
        with (session := lease._hold.session).lock:
            session.cleanup.find_abandoned()
        self.assertEqual(lease.state, "held")
        later.close()
        self.assertEqual(self.releases(), ["DELETE /v1/leases/a"])
