"""The test double. The conformance suite and a comparison with a real node have the rest."""

import asyncio
import json
import logging
import os
import threading
import time
import unittest
import uuid
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from itertools import islice
from unittest import mock

import holdfast
from holdfast.testing import FakeNode, _server

HOUR = 3600


def wait_for(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, "the state was not reached"
        time.sleep(0.005)


class Case(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch.object(logging.getLogger("holdfast"), "disabled", True))
        # The tests leave their leases for the node's `close`.
        self.enterContext(warnings.catch_warnings())
        warnings.filterwarnings("ignore", ".* was dropped", ResourceWarning)
        self.pool = self.enterContext(ThreadPoolExecutor())
        self.node = self.enterContext(FakeNode())
        self.client = self.node.client(timeout=HOUR)

    def queue(self, name, **options):
        waiters = self.node.get(name).waiters
        future = self.pool.submit(self.node.client().acquire, name, wait=HOUR, **options)
        wait_for(lambda: self.node.get(name).waiters > waiters)
        return future


class Helpers(Case):
    def test_a_revoked_lease_is_lost_at_once_and_the_next_waiter_is_granted(self):
        lease = self.client.acquire(["a", "b"], ttl=HOUR, min_hold=HOUR, lock_delay=HOUR)
        other = self.client.acquire("c", ttl=HOUR)
        waiter = self.queue("a")
        self.node.revoke("b")
        self.assertTrue(lease.lost.is_set())
        with self.assertRaises(holdfast.LeaseLost) as raised:
            lease.check()
        self.assertEqual(raised.exception.details["cause"], "forced")
        self.assertGreater(waiter.result().token, lease.token)
        self.assertEqual(other.state, "held")

    def test_a_revoke_wakes_an_asyncio_task(self):
        async def main():
            async with self.node.async_client() as client:
                lease = await client.acquire("a", ttl=HOUR)
                asyncio.get_running_loop().call_soon(self.node.revoke, "a")
                await lease.lost.wait()
                return lease.state

        self.assertEqual(asyncio.run(main()), "lost")

    def test_a_lease_that_is_revoked_on_its_way_is_never_held(self):
        is_granted, may_answer = threading.Event(), threading.Event()
        send = _server.Handler._send

        def held_back(handler, status, answer):
            if "held" in answer:
                is_granted.set()
                may_answer.wait()
            send(handler, status, answer)

        with mock.patch.object(_server.Handler, "_send", held_back):
            future = self.pool.submit(self.client.acquire, "a", ttl=30)
            is_granted.wait()
            self.node.revoke("a")
            may_answer.set()
            with self.assertRaises(holdfast.LeaseLost):
                future.result().check()

    def test_a_rival_holds_until_it_releases(self):
        rival = self.node.hold("a", metadata="rival")
        self.assertIsNone(self.client.try_acquire("a"))
        self.assertRaises(holdfast.LockBusy, self.node.hold, "a")
        holder = self.node.get("a").holder
        self.assertEqual((holder.token, holder.metadata), (rival.token, "rival"))
        rival.release()
        self.assertEqual(self.node.get("a").holders, ())

    def test_a_revoke_ends_a_delay_and_refuses_a_free_lock(self):
        self.client.acquire("a", min_hold=HOUR).release()
        self.node.revoke("a")
        self.assertRaisesRegex(holdfast.BadRequest, "nobody holds", self.node.revoke, "a")

    def test_the_environment_is_ignored(self):
        names = ("TLS_CA", "TLS_CERT", "AUTH_TOKEN", "ENDPOINTS", "HTTP_ENDPOINTS")
        variables = {f"HOLDFAST_{name}": "not valid" for name in names}
        with mock.patch.dict(os.environ, variables), FakeNode() as node:
            lease = node.client().acquire("a")
            self.assertEqual(asyncio.run(node.async_client().get("a")).holder.token, lease.token)

    def test_a_test_may_patch_the_usual_sources_of_ids(self):
        with (
            mock.patch("uuid.uuid4", return_value=uuid.UUID(int=7)),
            mock.patch("secrets.token_hex", return_value="7"),
        ):
            leases = [self.client.acquire(name, ttl=HOUR) for name in "ab"]
            leases[0].release()
        self.assertEqual([bool(self.node.get(name).holder) for name in "ab"], [False, True])

    def test_a_test_may_patch_sleep(self):
        looks = threading.Semaphore(0)
        self.node.hold("a", ttl=HOUR)
        with mock.patch("time.sleep") as sleep:
            with mock.patch("holdfast._lanes.Lanes.review", lambda _: looks.release()):
                self.pool.submit(self.node.client().acquire, "a", wait=None)
                self.assertTrue(looks.acquire() and looks.acquire())
        sleep.assert_not_called()

    def test_closing_ends_all_calls_and_threads(self):
        before = set(threading.enumerate())

        async def main():
            with FakeNode() as node, ThreadPoolExecutor() as pool:
                lease = await node.async_client().acquire("a")
                waiter = pool.submit(node.client().acquire, "a", wait=None)
                watcher = pool.submit(list, node.client().watch("b"))
                wait_for(lambda: node.get("a").waiters)
                node.close()
            self.assertEqual((lease.state, watcher.result()), ("lost", []))
            self.assertTrue(waiter.exception() or waiter.result().state == "lost")
            self.assertRaises(holdfast.ClientClosed, node.client)

        asyncio.run(main())
        wait_for(lambda: set(threading.enumerate()) <= before)


class Rules(Case):
    def skip(self, seconds):
        """Let time pass for the node alone, as if the clients had been paused."""
        with self.node._server.routes.settled() as machine:
            machine._began -= seconds

    def test_an_expiry_is_followed_by_the_lock_delay(self):
        events = self.client.watch("a")
        leases = [self.client.acquire("longer", ttl=9 * HOUR)]
        leases.append(self.client.acquire("a", ttl=HOUR, lock_delay=HOUR))
        self.skip(HOUR)
        self.assertIsNone(self.client.try_acquire("a"))
        self.skip(HOUR)
        seen = [(event.type, event.cause) for event in islice(events, 3)]
        self.assertEqual(seen[1:], [("ended", "expired"), ("delay_ended", "expired")])

    def test_a_maximum_hold_and_a_session_end_their_leases(self):
        events, limited = self.client.watch_prefix(""), {"ttl": 2 * HOUR, "max_hold": HOUR}
        leases = [self.client.acquire("a", ttl=2 * HOUR), self.client.acquire("b", **limited)]
        self.skip(HOUR)
        self.assertEqual(self.node.get("a").holder.token, leases[0].token)
        self.skip(2 * HOUR)
        causes = (event.cause for event in events if event.type == "ended")
        self.assertEqual([next(causes), next(causes)], ["max_hold", "session_expired"])

    def test_a_reader_does_not_pass_a_waiting_writer(self):
        first = self.client.acquire("a", shared=True)
        writer, reader = self.queue("a"), self.queue("a", shared=True)
        first.release()
        self.assertEqual(self.node.get("a").holder.token, writer.result().token)
        writer.result().release()
        self.assertEqual(reader.result().mode, "shared")

    def test_a_snapshot_and_an_observer_begin_with_the_present(self):
        leadership = self.client.elect("a/b", "old")
        leadership.proclaim("new")
        self.node.hold("b")
        locks = next(self.client.watch_prefix("a/", snapshot=True)).locks
        self.assertEqual([(each.name, each.holder.metadata) for each in locks], [("a/b", "new")])
        leaders, waiter = self.client.observe("a/b"), self.queue("a/b", metadata="next")
        self.node.revoke("a/b")
        waiter.result().release()
        self.assertEqual([next(leaders).value, next(leaders).value], ["new", "next"])
        self.assertIsNone(next(leaders))

    def test_what_a_cluster_refuses_or_the_node_lacks_is_an_error(self):
        with self.assertRaisesRegex(holdfast.BadRequest, "from 1000 to"):
            self.client.acquire("a", ttl=0.5)
        with self.assertRaisesRegex(holdfast.BadRequest, "only the shard main"):
            self.client.watch_prefix("a", shard="other")
        self.node.hold("a")
        with self.client.lock("b", owner="me"):
            with self.assertRaisesRegex(holdfast.BadRequest, "detects no deadlocks"):
                self.client.acquire("a", owner="me")

    def test_many_waits_share_few_connections_and_are_granted_or_cancelled(self):
        async def main():
            client, rival = self.node.async_client(timeout=HOUR), self.node.hold("a", ttl=HOUR)
            tasks = [
                asyncio.create_task(client.acquire("a", shared=True, ttl=HOUR, wait=None))
                for _ in range(200)
            ]
            await asyncio.to_thread(wait_for, lambda: self.node.get("a").waiters == 200)
            await asyncio.to_thread(wait_for, lambda: len(self.node._server._connections) < 30)
            for task in tasks[100:]:
                task.cancel()
            await asyncio.to_thread(wait_for, lambda: self.node.get("a").waiters == 100)
            rival.release()
            return {lease.state for lease in await asyncio.gather(*tasks[:100])}

        self.assertEqual(asyncio.run(main()), {"held"})

    def test_a_wait_hears_of_its_timeout_on_the_stream(self):
        self.node.hold("a", ttl=9 * HOUR)
        client = self.node.client(timeout=HOUR)
        client.acquire("longer", ttl=9 * HOUR)
        waiter = self.pool.submit(client.acquire, "a", wait=HOUR)
        wait_for(lambda: self.node.get("a").waiters)
        self.skip(HOUR)
        self.assertIsInstance(waiter.exception(), holdfast.WaitTimeout)

    def test_other_requests_are_refused(self):
        def send(method, path, body):
            with closing(HTTPConnection(self.node.url.removeprefix("http://"))) as connection:
                connection.request(method, path, json.dumps(body))
                response = connection.getresponse()
                return response.status, json.load(response)["error"].get("field")

        self.assertEqual(send("POST", "/v1/locks/a/acquire", {"ask_yield": 1}), (400, "ask_yield"))
        self.assertEqual(send("GET", "/v1/sessions/a/watch", {}), (410, None))
        self.assertEqual(send("GET", "/v1/status", {}), (404, None))
        self.assertEqual(send("POST", "/v1/requests/a", {}), (405, None))
        self.assertEqual(send("POST", "/v1/locks/a/acquire", {}), (400, None))
