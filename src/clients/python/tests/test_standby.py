"""A wait goes on when one of its requests ends before it does."""

from concurrent.futures import ThreadPoolExecutor

from fake_node import NodeTest, refusal, wait_for

import holdfast


class Standby(NodeTest):
    def start(self, call, *arguments, **options):
        pool = ThreadPoolExecutor(1)
        self.addCleanup(pool.shutdown, wait=False)
        return pool.submit(call, *arguments, **options)

    def outage(self, word, code="NO_QUORUM", **details):
        """Refuse the requests with this word for longer than the timeout, three times over."""
        left = [3]

        def refuse():
            if left[0] > 0:
                left[0] -= 1
                self.skipped += 601
                return refusal(code, **details)
            return None

        self.node.scripts[word] = refuse

    def end_wait(self, message):
        wait_for(lambda: self.node.streams and len(self.node.saw("acquire")) >= 2)
        self.node.busy.clear()
        self.node.streams[-1].put(("result", message | {"request_id": [*self.node.acquires][-1]}))

    def test_an_unlimited_wait_is_one_request(self):
        self.client.elect("a", "me")
        self.assertEqual(self.node.last_wait_ms, 2**32 - 1)

    def test_only_a_wait_of_none_starts_in_an_outage(self):
        self.outage("POST /v1/sessions")
        self.assertRaises(holdfast.Unavailable, self.client.elect, "a", "me")
        self.assertEqual(self.client.elect("a", "me", wait=None).state, "held")

    def test_a_caller_that_is_slowed_goes_on_within_its_wait(self):
        self.outage("POST /v1/sessions", "LIMIT", field="request")
        self.assertEqual(self.client.acquire("a", wait=3600).state, "held")
        self.outage("acquire", "LIMIT", field="request")
        self.assertEqual(self.client.lead("b", "me", lambda _: "led", wait=1), "led")

    def test_a_wait_outlasts_an_outage_after_the_loss_of_its_session(self):
        self.node.busy.add("a")
        waiting = self.start(self.client.acquire, "a", wait=3600)
        wait_for(lambda: self.node.streams)
        self.outage("POST /v1/sessions?")
        self.end_wait(refusal("SESSION_EXPIRED"))
        self.assertEqual(waiting.result().state, "held")
        self.assertEqual(self.skipped, 3 * 601)

    def test_a_grant_that_ended_unseen_is_waited_for_again(self):
        self.node.busy.add("a")
        waiting = self.start(self.client.acquire, "a", wait=None)
        self.node.scripts["/v1/leases/a/renew"] = lambda: refusal("STALE_LEASE", cause="expired")
        self.end_wait(self.node.grant("a", 1) | {"expires_at": 0})
        self.assertEqual(waiting.result().state, "held")
        self.assertEqual(len(self.node.acquires), 2)

    def test_a_refusal_that_is_no_outage_ends_the_wait(self):
        self.node.scripts["acquire"] = lambda: refusal("LIMIT", field="leases")
        self.assertRaises(holdfast.LimitExceeded, self.client.acquire, "a", wait=None)
