from concurrent.futures import ThreadPoolExecutor

from fake_node import NodeTest, refusal, wait_for

import holdfast


class Leases(NodeTest):
    def test_the_end_of_a_block_reports_a_loss(self):
        with self.assertLogs("holdfast", "WARNING"):
            with (
                self.assertRaises(holdfast.LeaseLost),
                self.client.lock("a", lock_delay=1) as lease,
            ):
                self.skipped += 3600 * 0.98
                self.assertTrue(lease.lost.is_set())
            wait_for(lambda: self.node.saw("DELETE /v1/leases/a?unfinished=true"))

    def test_a_loss_does_not_hide_the_error_of_the_block(self):
        self.node.scripts["/v1/leases"] = lambda: refusal("STALE_LEASE", cause="forced")
        with self.assertRaises(KeyError) as raised, self.client.lock("a"):
            raise KeyError
        self.assertIn("forced", raised.exception.__notes__[0])

    def test_a_second_release_sends_nothing(self):
        with self.client.lock("a") as lease:
            lease.release()
        self.assertEqual((lease.state, lease.lost.is_set()), ("released", False))
        self.assertEqual(self.node.saw("DELETE"), ["DELETE /v1/leases/a"])

    def test_a_failed_release_goes_on_in_the_background(self):
        answers = iter([refusal("UNAUTHENTICATED")] * 2)
        self.node.scripts["/v1/leases"] = lambda: next(answers, None)
        with self.assertRaises(holdfast.Unauthenticated):
            self.client.acquire("a").release()
        wait_for(lambda: len(self.node.saw("DELETE /v1/leases/a")) == 3)

    def test_only_an_old_lease_that_nobody_knows_is_an_orphan(self):
        ages = {"known": 0, "young": 99_000, "orphan": 0}
        rows = [{"lease_id": name, "since": since} for name, since in ages.items()]
        page = {"leases": rows, "next_token": None, "cluster_time": 100_000}
        self.node.scripts["/leases?"] = lambda: page
        self.client.acquire("known")
        self.skipped += 1300
        wait_for(lambda: self.node.saw("DELETE"))
        self.assertEqual(set(self.node.saw("DELETE")), {"DELETE /v1/leases/orphan"})
        with self.assertRaisesRegex(holdfast.LeaseLost, "before it could be used"):
            self.client.acquire("orphan")

    def test_a_grant_during_a_long_pause_is_no_orphan(self):
        self.node.busy.add("a")
        with ThreadPoolExecutor(1) as pool, self.client:
            wait = pool.submit(self.client.acquire, "a", wait=3000)
            wait_for(lambda: len(self.node.saw("/acquire")) >= 2)
            rows = [{"lease_id": "a", "since": 0}, {"lease_id": "orphan", "since": -(10**9)}]
            page = {"leases": rows, "next_token": None, "cluster_time": 100_000}
            self.node.scripts["/leases?"] = lambda: page
            gate = self.hold_back("/acquire")
            self.skipped += 1300
            wait_for(lambda: self.node.saw("DELETE /v1/leases/orphan"))
            self.node.busy.clear()
            gate.set()
            self.node.end_wait("a")
            self.assertEqual(wait.result().state, "held")
            self.assertEqual(self.node.saw("DELETE /v1/leases/a"), [])

    def test_an_idle_session_is_closed_with_its_threads(self):
        self.client.acquire("a").release()
        self.skipped += 60
        self.wait_for_threads()
        self.assertEqual(len(self.node.saw("DELETE /v1/sessions")), 1)
        self.assertEqual(self.client.acquire("a").state, "held")

    def test_threads_share_a_session_and_a_close_ends_their_waits(self):
        self.node.busy.add("a")
        with ThreadPoolExecutor(16) as pool:
            waits = [pool.submit(self.client.acquire, "a", wait=None) for _ in range(16)]
            wait_for(lambda: len(self.node.acquires) == 16)
            self.client.close()
        self.assertEqual({type(each.exception()) for each in waits}, {holdfast.ClientClosed})
        self.assertEqual(len(self.node.saw("POST /v1/sessions?")), 1)
