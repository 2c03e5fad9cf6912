"""A call in a batch has the credentials, the errors and the end that it would have alone."""

import asyncio
import contextvars
import math
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import test_batches
from fake_node import wait_for
from test_batches import refuse

import holdfast
import holdfast.aio
from holdfast._lanes import LANES_LEAST
from holdfast.testing._server import Handler


def alone():
    return mock.patch("holdfast._transport.BATCH_CALLS_MIN", math.inf)


class Credentials(test_batches.BatchTest):
    def test_the_token_function_sees_the_context_of_a_blocking_call(self):
        user, tokens, usual = contextvars.ContextVar("user"), [], Handler.do_POST

        def post(handler):
            if handler.path.endswith(("/acquire", "/batch")):
                tokens.append(handler.headers["Authorization"])
            usual(handler)

        client = self.node.client(timeout=600, token=lambda: user.get("service"))
        with mock.patch.object(Handler, "do_POST", post):
            user.set("alice")
            with alone():
                client.acquire("a")
            user.set("bob")
            client.acquire("b")
        self.assertEqual(tokens, ["Bearer alice", "Bearer bob"])

    def test_calls_with_different_tokens_share_no_batch(self):
        user = contextvars.ContextVar("user")
        client = self.node.client(timeout=600, token=lambda: user.get("service"))
        client.acquire("session")
        gate, self.batches = self.hold_batches(), []
        queued = client._core.transport._batches["main"]._queued

        def acquire(name):
            user.set(name[0])
            return client.acquire(name)

        with mock.patch("holdfast._batches.BATCHES_MAX", 1), ThreadPoolExecutor(4) as pool:
            calls = [pool.submit(acquire, "first")]
            wait_for(lambda: self.batches)
            for count, name in enumerate(["a1", "b1", "a2"], 1):
                calls.append(pool.submit(acquire, name))
                wait_for(lambda count=count: queued() == count)
            gate.set()
        self.assertEqual([each.result().state for each in calls], ["held"] * 4)
        self.assertEqual([each["acquire"]["name"] for each in self.batches[1]], ["a1", "a2"])

    def test_an_acquire_is_not_sent_after_its_task_was_cancelled(self):
        blocks, is_blocked, gate, served = [], threading.Event(), threading.Event(), []
        self.addCleanup(gate.set)

        def token():
            if blocks and blocks.pop():
                is_blocked.set()
                gate.wait()
            return "token"

        client = self.node.client(timeout=600, token=token)
        with alone():
            client.acquire("a").release()
        core, send = client._core, client._core.transport.connections.send

        def noting_send(scope, endpoint, request, timeout):
            if not request.path.endswith(("/acquire", "/batch")):
                return send(scope, endpoint, request, timeout)
            blocks.append(not is_blocked.is_set())
            try:
                return send(scope, endpoint, request, timeout)
            finally:
                served.append(request)

        async def work():
            call = asyncio.create_task(holdfast.aio.Client._over(client).acquire("a"))
            await asyncio.to_thread(is_blocked.wait)
            call.cancel()
            await asyncio.wait([call])

        with mock.patch.object(core.transport.connections, "send", noting_send):
            asyncio.run(work())
            wait_for(lambda: not core.sessions.all()[0].pending)
            self.node._server.routes._results.clear()  # A node stores a cancel for a minute.
            gate.set()
            wait_for(lambda: served)
        self.assertTrue(self.is_free(), "the lock is held for a caller that has left")


class Routes(test_batches.BatchTest):
    def test_a_call_is_retried_although_another_has_replaced_the_route(self):
        """The client has one endpoint, and redirects have named two others in turn."""
        port, transport = self.node.url.rpartition(":")[2], self.client._core.transport
        with alone():
            self.client.get("a")
        self.enterContext(mock.patch.object(self.node._server.routes, "serve", self.unprefixed()))

        def redirect(to):
            details = {"code": "WRONG_SHARD", "shard": "main"}
            details["addresses"] = [f"http://127.0.0.1:{port}/{to}"]
            request = holdfast._http.Request("GET", "/", "")
            transport._redirect(request, holdfast.Unavailable("moved", details), "http")

        usual, has_failed = Handler.do_POST, []

        def post(handler):
            if handler.path.startswith("/old/") and not has_failed:
                has_failed.append(True)
                handler.rfile.read(int(handler.headers["Content-Length"]))
                redirect("new")
                return refuse(503, "NO_QUORUM")(handler, None)
            usual(handler)

        redirect("old")
        with mock.patch.object(Handler, "do_POST", post):
            self.assertEqual(self.client.acquire("a").state, "held")

    def unprefixed(self):
        serve = self.node._server.routes.serve
        return lambda method, path, *rest: serve(method, path[path.index("/v1/") :], *rest)


class Turns(test_batches.BatchTest):
    def test_a_trickle_of_releases_does_not_starve_an_acquire(self):
        """Answers are slow, and one further release is queued whenever a batch is answered."""
        rounds, answers = 30, threading.Semaphore(0)
        self.addCleanup(answers.release, 1000)
        self.enterContext(mock.patch("holdfast._batches.NEAR_S", 0))

        async def until_sent(count):
            await asyncio.to_thread(wait_for, lambda: len(self.batches) >= count)

        async def work():
            leases = [await self.tasks.acquire(f"n/{i}") for i in range(rounds)]
            self.batches, calls = [], []
            self.script = lambda handler, answer: answers.acquire() and answer()
            for count, lease in enumerate(leases, 1):
                calls.append(asyncio.create_task(lease.release()))
                if count == holdfast._batches.BATCHES_MAX + 1:
                    calls.append(asyncio.create_task(self.tasks.acquire("n/0")))
                await asyncio.sleep(0)
                if count > holdfast._batches.BATCHES_MAX:
                    answers.release()
                await until_sent(count)
            sent = [kind for batch in self.batches for item in batch for kind in item]
            answers.release(1000)
            await asyncio.gather(*calls)
            return sent

        self.assertIn("acquire", asyncio.run(work()))


class Waits(test_batches.BatchTest):
    def test_a_wait_that_finds_no_lane_after_a_refused_batch_times_out(self):
        """The node has no batches, as `holdfast.testing.FakeNode`, and reads take all lanes."""
        client, gate, reads = self.node.client(timeout=600), threading.Event(), []
        real_now, skipped = holdfast._clock.now, [0]
        self.enterContext(mock.patch("holdfast._clock.now", lambda: real_now() + skipped[0]))
        self.enterContext(mock.patch("holdfast._lanes.UNUSED_S", 120))
        self.enterContext(mock.patch("holdfast._transport.ATTEMPT_S", 3600))
        with alone():
            client.acquire("a")
        usual, transport = Handler.do_GET, client._core.transport

        def get(handler):
            if handler.path.startswith("/v1/locks/"):
                reads.append(handler.path)
                gate.wait()
            usual(handler)

        self.enterContext(mock.patch.object(Handler, "do_GET", get))
        pool = self.enterContext(ThreadPoolExecutor(LANES_LEAST + 1))
        self.addCleanup(gate.set)
        self.script = refuse(404, "NOT_FOUND")
        for _ in range(LANES_LEAST):
            pool.submit(client.get, "a")
        wait_for(lambda: len(reads) == LANES_LEAST)
        call = pool.submit(client.acquire, "a", wait=60)
        wait_for(lambda: transport.lanes._queues)
        skipped[0] = 1000
        transport.process.surprise.notify()
        self.assertIsInstance(call.exception(), holdfast.WaitTimeout)


class Signals(test_batches.BatchTest):
    def test_a_handler_that_has_interrupted_threading_can_release(self):
        """`Thread.start` and `threading.enumerate` hold this mutex, and a new thread needs it."""
        client = self.node.client(timeout=20)
        with alone():
            lease = client.acquire("a")
        with threading._active_limbo_lock:
            lease.release()
        self.assertTrue(self.is_free())
