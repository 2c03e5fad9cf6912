"""Overlapping acquires and releases go together, and each call still has its own outcome."""

import asyncio
import gc
import itertools
import json
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from fake_node import RivalTest, wait_for
from test_signals import interrupted

import holdfast
from holdfast.testing._machine import Refusal
from holdfast.testing._server import STATUSES, Handler


class BatchTest(RivalTest):
    """Every first attempt is batched. The node serves each item as the request that it is alone."""

    def setUp(self):
        super().setUp()
        self.batches, self.singles, self.script = [], [], lambda handler, answer: answer()
        self.client.acquire("session").release()
        for limit, value in {"transport.BATCH_CALLS_MIN": 0, "transport.ATTEMPT_S": 120}.items():
            self.enterContext(mock.patch(f"holdfast._{limit}", value))
        self.enterContext(mock.patch("holdfast._monitor.LATE_S", 120))
        test, alone = self, Handler.do_POST

        def post(handler):
            if handler.path == "/v1/batch":
                items = json.loads(handler.rfile.read(int(handler.headers["Content-Length"])))
                test.batches.append(items["requests"])
                return test.script(handler, lambda: serve(handler, items["requests"]))
            test.singles += [handler.path] * handler.path.endswith("/acquire")
            return alone(handler)

        self.enterContext(mock.patch.object(Handler, "do_POST", post))
        self.enterContext(mock.patch.object(Handler, "log_message"))

    def hold_batches(self):
        """The node gets them, and serves them once the returned event is set."""
        gate = threading.Event()
        self.addCleanup(gate.set)
        self.script = lambda handler, answer: gate.wait() and answer()
        return gate

    def fail_once(self, fail):
        usual = self.script

        def script(handler, answer):
            self.script = usual
            fail(handler, answer)

        self.script = script


def serve(handler, items):
    statuses, results = zip(*[serve_item(handler.server.routes, e) for e in items], strict=True)
    handler._send(200, {"statuses": statuses, "results": results})


def serve_item(routes, item):
    try:
        if body := dict(item.get("acquire", ())):
            path = f"/v1/locks/{holdfast._arguments.segment(body.pop('name'))}/acquire"
            answer = routes.serve("POST", path, {}, body)
        else:
            query = {key: "true" for key, value in item["release"].items() if value is True}
            answer = routes.serve("DELETE", f"/v1/leases/{item['release']['lease_id']}", query, {})
    except Refusal as refusal:
        return STATUSES.get(refusal.error["code"], 409), {"error": refusal.error}
    return 202 if "queued" in answer else 200, answer


def refuse(status, code):
    return lambda handler, _: handler._send(status, {"error": Refusal(code, "scripted").error})


class Together(BatchTest):
    def test_many_tasks_need_few_requests_and_threads(self):
        async def work():
            threads = threading.active_count()
            leases = await asyncio.gather(*[self.tasks.acquire(f"n/{i}") for i in range(1000)])
            self.assertLess(threading.active_count(), threads + 20)
            self.assertEqual([each.name for each in leases], [f"n/{i}" for i in range(1000)])
            await asyncio.gather(*[each.release() for each in leases])

        asyncio.run(work())
        self.assertEqual((sum(map(len, self.batches)), self.singles), (2000, []))
        self.assertTrue(self.is_free("n/999"))

    def test_calls_queue_behind_full_lanes_and_no_batch_is_too_large(self):
        gate = self.hold_batches()

        async def work():
            names = [f"{i}/{'é' * 200}" for i in range(600)]
            calls = [asyncio.create_task(self.tasks.acquire(n, metadata='"' * 500)) for n in names]
            await asyncio.sleep(0)
            gate.set()
            await asyncio.gather(*calls)

        with mock.patch("holdfast._batches.BATCHES_MAX", 1):
            asyncio.run(work())
        sizes = [len(json.dumps(each, ensure_ascii=False).encode()) for each in self.batches]
        self.assertLess(max(sizes), 64 << 10)
        self.assertLess(len(self.batches), 30)

    def test_a_stalled_batch_pauses_the_event_loop_only_once(self):
        self.client.acquire("a")
        gate, self.batches = self.hold_batches(), []
        written = self.client._core.transport._batches["main"]._written

        async def work():
            calls = [asyncio.create_task(self.tasks.acquire("first"))]
            await asyncio.to_thread(wait_for, lambda: self.batches)
            with mock.patch.object(written, "wait") as wait:
                calls += [asyncio.create_task(self.tasks.acquire(f"n/{i}")) for i in range(300)]
                await asyncio.sleep(0)
            gate.set()
            await asyncio.gather(*calls)
            return [each for each in wait.call_args_list if each.args[0] > 0]

        with mock.patch("holdfast._batches.BATCHES_MAX", 1):
            self.assertEqual(len(asyncio.run(work())), 1)

    def test_each_call_gets_its_own_result(self):
        with ThreadPoolExecutor(3) as pool, self.rival.lock("busy"):
            waiter = pool.submit(self.client.acquire, "busy", wait=600)
            taken, busy = pool.map(self.client.try_acquire, ["free", "busy"])
            self.assertEqual((taken.name, busy), ("free", None))
            wait_for(lambda: self.rival.get("busy").waiters)
        self.assertEqual(waiter.result().name, "busy")

    def test_an_unfinished_release_keeps_its_delay(self):
        self.client.acquire("a", lock_delay=600).release(unfinished=True)
        self.assertEqual(self.batches[-1][0]["release"]["unfinished"], True)
        self.assertIsNone(self.rival.try_acquire("a"))

    def test_a_very_large_call_goes_alone(self):
        self.client.acquire([f"{i}{'a' * 500}" for i in range(40)])
        self.assertEqual((self.batches, len(self.singles)), ([], 1))

    def test_a_lone_caller_goes_alone(self):
        with mock.patch("holdfast._transport.BATCH_CALLS_MIN", 4), self.client.lock("a"):
            self.assertEqual(self.batches, [])


class Failures(BatchTest):
    def test_a_lost_answer_is_repeated_with_the_same_id(self):
        def lose(handler, answer):
            with mock.patch.object(handler, "_send"):
                answer()
            handler.close_connection = True

        self.fail_once(lose)
        with self.client.lock("a", wait=0):
            self.assertEqual(len(self.singles), 1)
        self.assertTrue(self.is_free())

    def test_calls_go_alone_for_a_while_after_a_refusal(self):
        for fail in [
            refuse(404, "NOT_FOUND"),
            refuse(429, "OVERLOADED"),
            lambda handler, _: handler.send_error(413),
            lambda handler, _: handler._send(200, {"statuses": [], "results": []}),
        ]:
            client, self.batches = self.node.client(timeout=600), []
            self.fail_once(fail)
            with mock.patch("holdfast._batching.PAUSE_LEAST_S", 60):
                client.acquire("a").release()
                client.acquire("a").release()
            self.assertEqual(len(self.batches), 1)

    def test_an_election_does_not_end_the_batches(self):
        self.fail_once(refuse(503, "NO_QUORUM"))
        self.client.acquire("a").release()
        self.assertEqual((len(self.batches), len(self.singles)), (2, 1))

    def test_a_task_that_leaves_a_sent_batch_keeps_no_lock(self):
        gate = self.hold_batches()

        async def work():
            call = asyncio.create_task(self.tasks.acquire("a"))
            await asyncio.to_thread(wait_for, lambda: self.batches)
            call.cancel()
            await asyncio.wait([call])

        asyncio.run(work())
        gate.set()
        self.client.acquire("later")
        wait_for(lambda: not self.client._core.sessions.all()[0].pending and self.is_free())

    def test_a_task_that_leaves_the_queue_is_never_sent(self):
        gate = self.hold_batches()

        async def work():
            first = asyncio.create_task(self.tasks.acquire("first"))
            await asyncio.to_thread(wait_for, lambda: self.batches)
            call = asyncio.create_task(self.tasks.acquire("a"))
            await asyncio.sleep(0)
            call.cancel()
            await asyncio.wait([call])
            gate.set()
            await (await first).release()

        with mock.patch("holdfast._batches.BATCHES_MAX", 1):
            asyncio.run(work())
        self.assertEqual([list(each[0]) for each in self.batches], [["acquire"], ["release"]])

    def test_a_wait_that_finds_no_room_ends_in_time_and_is_never_sent(self):
        self.client.acquire("a")
        gate, self.batches = self.hold_batches(), []
        with mock.patch("holdfast._batches.BATCHES_MAX", 1), ThreadPoolExecutor(1) as pool:
            first = pool.submit(self.client.acquire, "first")
            wait_for(lambda: self.batches)
            with mock.patch("holdfast._waits.OVERDUE_S", 0):
                self.assertRaises(holdfast.WaitTimeout, self.client.acquire, "a", wait=0.01)
            gate.set()
            first.result().release()
        self.assertEqual([list(each[0]) for each in self.batches], [["acquire"], ["release"]])

    def test_a_blocked_event_loop_holds_up_no_thread(self):
        async def work():
            calls = [asyncio.create_task(self.tasks.acquire(f"n/{i}")) for i in range(300)]
            await asyncio.sleep(0)
            self.client.acquire("a")
            await asyncio.gather(*calls)

        asyncio.run(work())
        self.assertFalse(self.is_free())

    def test_without_a_thread_a_call_goes_alone(self):
        with mock.patch("holdfast._batches.start_thread", side_effect=RuntimeError):
            self.client.acquire("a").release()
        self.assertEqual((self.batches, self.is_free()), ([], True))

    def test_a_signal_handler_does_not_wait_for_the_code_that_it_interrupted(self):
        with self.client._core.transport.connections.lock:
            self.client.acquire("a")
        self.assertEqual(self.batches, [])


class Signals(BatchTest):
    def test_a_call_that_is_interrupted_anywhere_leaves_no_lock_and_stops_no_batch(self):
        def is_in_batching(frame, event, function):
            module = frame.f_globals["__name__"]
            is_ours = module.startswith(("holdfast._batch", "holdfast._transport"))
            return is_ours and event in ("call", "c_return", "return")

        session = self.client._core.sessions.all()[0]
        for number in itertools.count():
            with interrupted(is_in_batching, number) as raised, self.client.lock(f"n/{number}"):
                pass
            if not raised:
                break
        gc.collect()
        wait_for(lambda: not session.pending and not session.holds)
        self.assertEqual([at for at in range(number) if not self.is_free(f"n/{at}")], [])
        self.assertGreater(number, 40)
        self.batches.clear()
        self.client.acquire("a")
        self.assertEqual(len(self.batches), 1)
