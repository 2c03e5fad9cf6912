"""Decorators, reentrancy, elections that run a function, and what a loss does to a block."""

import asyncio
import contextlib
import contextvars
import functools
import gc
import inspect
import queue
from concurrent.futures import ThreadPoolExecutor

from fake_node import NodeTest, refusal, wait_for

import holdfast
import holdfast.aio


class Decorators(NodeTest):
    def held(self):
        return len(self.node.saw("acquire")) - len(self.node.saw("DELETE /v1/leases"))

    def test_the_lock_covers_the_body_of_every_kind_of_function(self):
        def generator():
            return (yield self.held())

        async def coroutine():
            await asyncio.sleep(0)
            return self.held()

        async def async_generator():
            try:
                yield self.held()
            except KeyError:
                yield self.held()

        async def read(items):
            first, second = await anext(items), await items.athrow(KeyError())
            await items.aclose()
            return first, second

        tasks = holdfast.aio.Client._over(self.client)
        for decorator in (self.client.lock("a"), self.client.locked("a")):
            self.assertEqual(decorator(self.held)(), 1)
            self.assertEqual(list(decorator(generator)()), [1])
        for decorator in (self.client.lock("a"), tasks.lock("a"), tasks.locked("a")):
            self.assertEqual(asyncio.run(decorator(coroutine)()), 1)
            self.assertEqual(asyncio.run(read(decorator(async_generator)())), (1, 1))
        self.assertRaises(TypeError, tasks.lock("a"), generator)
        self.assertEqual(self.held(), 0)

    def test_a_body_that_another_decorator_hides_is_refused(self):
        def generator():
            yield

        async def coroutine():
            pass

        hidden = [functools.wraps(f)(lambda f=f: f()) for f in (generator, coroutine)]
        for function in (*hidden, contextlib.contextmanager(generator)):
            with self.assertRaisesRegex(TypeError, "after its lock is released.*transaction"):
                self.client.lock("a")(function)()

    def test_the_name_comes_from_the_arguments_and_the_function_may_take_the_lease(self):
        @self.client.locked("{{shop}}-{order}-{part.real}")
        def work(order, part=2, *, lease):
            return lease.name

        self.assertEqual(work(order="é"), "{shop}-é-2")
        self.assertEqual(list(inspect.signature(work).parameters), ["order", "part"])
        names = self.client.locked(lambda at: f"n{at}")(lambda at, *, lease: lease.names)
        self.assertEqual(names(3), ("n3",))
        for template in ("{shop}", "{}", "{", 7):
            self.assertRaises(holdfast.BadRequest, self.client.locked(template), work)
        self.assertRaises(holdfast.BadRequest, self.client.locked, "a", ttl="1")

    def test_a_value_that_prints_otherwise_in_another_process_is_refused(self):
        for template in ("{value}", "{value!r}"):
            work = self.client.locked(template)(lambda value: None)
            for value in (object(), [object()], {"a", "b"}):
                self.assertRaisesRegex(holdfast.BadRequest, "every process", work, value)
        for misplaced in (3, staticmethod(print)):
            self.assertRaises(holdfast.BadRequest, self.client.locked("a"), misplaced)
        self.assertEqual(self.node.requests, [])

    def test_a_busy_lock_skips_the_call_but_the_error_of_a_body_is_raised(self):
        @self.client.locked("{name}", skip_if_busy=True)
        def work(name):
            raise holdfast.LockBusy("of another lock")

        self.node.scripts["/busy/"] = lambda: refusal("LOCK_BUSY")
        self.assertIsNone(work("busy"))
        self.assertEqual(self.node.last_wait_ms, 0)
        self.assertRaises(holdfast.LockBusy, work, "free")


class Reentrancy(NodeTest):
    def test_a_reentrant_block_shares_the_lease_of_its_own_thread_only(self):
        def enter():
            with self.client.lock("a", reentrant=True) as lease:
                return lease

        with self.client.lock("a") as outer, ThreadPoolExecutor(1) as pool:
            self.assertEqual(enter().token, outer.token)
            self.assertEqual(outer.state, "held")
            self.assertNotEqual(pool.submit(enter).result().token, outer.token)
        self.assertNotEqual(enter().token, outer.token)

    def test_a_task_does_not_share_the_lease_of_the_task_that_started_it(self):
        client = holdfast.aio.Client._over(self.client)

        async def enter():
            async with client.lock("a", reentrant=True) as lease:
                return lease

        async def work():
            async with client.lock("a") as outer:
                inner = [await enter(), await asyncio.create_task(enter())]
                return tuple(each.token == outer.token for each in inner)

        self.assertEqual(asyncio.run(work()), (True, False))

    def test_wrappers_and_decorators_pass_a_block_on_to_their_callers(self):
        @contextlib.contextmanager
        def wrapped():
            with self.client.lock("a", reentrant=True) as lease:
                yield lease

        @self.client.locked("a", reentrant=True)
        def recurse(depth, *, lease):
            with wrapped(), contextlib.ExitStack() as stack:
                stack.enter_context(wrapped())
                return recurse(depth - 1) if depth else lease.state

        with wrapped():
            self.assertEqual(recurse(2), "held")
        self.assertEqual(recurse(2), "held")
        self.assertEqual(len(self.node.saw("acquire")), 2)

    def test_a_suspended_generator_or_a_pools_earlier_job_encloses_nothing(self):
        def rows():
            with self.client.lock("a", reentrant=True) as lease:
                yield lease

        def serve(job):
            return contextvars.copy_context().run(job)

        def token():
            with self.client.lock("a", reentrant=True) as lease:
                return lease.token

        suspended, entered = rows(), [contextlib.contextmanager(rows)() for _ in range(2)]
        tokens = [next(suspended).token, token(), serve(entered[0].__enter__).token, serve(token)]
        with ThreadPoolExecutor(1) as pool:
            tokens += [
                pool.submit(entered[1].__enter__).result().token,
                pool.submit(token).result(),
            ]
        self.assertEqual(len(set(tokens)), 6)

    def test_the_last_block_to_end_releases(self):
        def rows():
            with self.client.lock("a", reentrant=True) as lease:
                yield lease

        with self.client.lock("a"):
            lease = next(later := rows())
        self.assertEqual(lease.state, "held")
        later.close()
        self.assertEqual(lease.state, "released")

    def test_a_wait_for_oneself_fails_at_once(self):
        with self.client.lock("a", shared=True):
            for options in ({}, {"reentrant": True}):
                with self.assertRaises(holdfast.SelfDeadlock) as raised:
                    self.client.lock(["b", "a"], wait=None, **options).__enter__()
            self.assertIsInstance(raised.exception, holdfast.WaitTimeout)
            self.assertEqual(len(self.node.saw("acquire")), 1)
            self.client.acquire("a", shared=True).release()

    def test_a_nested_acquire_of_a_semaphore_is_refused_only_if_it_can_never_fit(self):
        with self.client.lock("a", capacity=3), self.client.lock("a", capacity=3):
            self.client.acquire("a", capacity=3, wait=None).release()
            with self.assertRaises(holdfast.SelfDeadlock):
                self.client.acquire("a", capacity=3, permits=2, wait=None)
            with self.assertRaises(holdfast.SelfDeadlock):
                self.client.acquire("a", capacity=9, permits=2, wait=None)
        self.client.acquire("a", capacity=1)  # Another thread may release a plain lease.
        self.client.acquire("a", capacity=1, wait=None)

    def test_an_inner_block_reports_a_loss(self):
        with contextlib.suppress(holdfast.LeaseLost), self.client.lock("a"):
            with self.assertRaises(holdfast.LeaseLost), self.client.lock("a", reentrant=True):
                self.client._lose("a", {"cause": "forced"})


class Losses(NodeTest):
    def test_a_callback_hears_of_a_loss_once_even_if_it_comes_late(self):
        heard, lease = queue.Queue(), self.client.acquire("a")
        lease.on_lost(heard.put)
        self.skipped += 3600
        self.assertIn("not renewed", str(heard.get()))
        lease.on_lost(heard.put)
        self.assertIsInstance(heard.get(), holdfast.LeaseLost)
        self.assertTrue(heard.empty())

    def test_callbacks_do_not_wait_behind_releases(self):
        heard, leases = queue.Queue(), [self.client.acquire(str(at)) for at in range(12)]
        self.hold_back("DELETE /v1/leases")
        for lease in leases:
            lease.on_lost(heard.put)
            lease._hold.lose("it was taken away")
        self.assertEqual(len([heard.get(timeout=120) for _ in leases]), 12)

    def test_a_leader_that_a_child_inherits_does_not_stand_again(self):
        def work(leadership):
            self.assertEqual(len(self.node.saw("acquire")), 1)
            leadership._hold.session.scope.process._is_inherited = True

        with self.assertRaisesRegex(holdfast.ClientClosed, "parent process"):
            self.client.lead("a", "me", work)

    def test_a_leader_stands_again_after_a_loss_and_returns_the_result_of_its_work(self):
        terms = []

        def work(leadership):
            terms.append(leadership)
            if len(terms) == 1:
                leadership._hold.lose("it was taken away")
            return len(terms)

        self.assertEqual(self.client.lead("a", "me", work), 2)
        self.assertEqual([each.state for each in terms], ["lost", "released"])
        self.assertRaises(ZeroDivisionError, self.client.lead, "a", "me", lambda _: 1 / 0)

    def test_a_leader_stands_again_if_only_its_release_finds_the_loss(self):
        answers, terms = iter([refusal("STALE_LEASE", cause="forced")]), []
        self.node.scripts["DELETE /v1/leases"] = lambda: next(answers, None)

        def work(leadership):
            terms.append(leadership)
            raise holdfast.StaleToken("from a guard")

        self.assertRaises(holdfast.StaleToken, self.client.lead, "a", "me", work)
        self.assertEqual(len(terms), 2)

    def test_a_loss_cancels_the_block_of_a_task_and_nothing_after_it(self):
        client, terms = holdfast.aio.Client._over(self.client), []

        async def lose(lease):
            terms.append(lease)
            if len(terms) < 3:
                lease._hold.lose("it was taken away")
                await asyncio.Event().wait()

        async def work():
            with self.assertRaisesRegex(holdfast.LeaseLost, "taken away"):
                async with client.lock("a", cancel_on_loss=True) as lease:
                    await lose(lease)
            await client.lead("b", "me", lose)
            return asyncio.current_task().cancelling()

        self.assertEqual((asyncio.run(work()), len(terms)), (0, 3))

    def test_a_dropped_lease_stays_held_with_a_warning(self):
        with self.assertWarnsRegex(ResourceWarning, "'a'.*dropped"):
            self.client.acquire("a")
            gc.collect()
        self.assertEqual(self.node.saw("DELETE"), [])

    def test_the_hook_hears_of_each_step_and_cannot_fail_a_call(self):
        heard = queue.Queue()

        def hook(activity):
            heard.put(activity)
            raise KeyError

        client = self.enterContext(holdfast.Client(self.node.url, timeout=600, on_activity=hook))
        self.node.scripts["/busy/"] = lambda: refusal("LOCK_BUSY")
        answers = iter([refusal("NO_QUORUM")])
        self.node.scripts["/renew"] = lambda: next(answers, None)
        with self.assertLogs("holdfast", "WARNING") as logs:
            client.try_acquire("busy")
            client.acquire("a").release()
            lease = client.acquire("b")
            self.skipped += 1300
            kinds = [heard.get().kind for _ in range(6)]
            lease._hold.lose("it was taken away")
            last = heard.get()
            wait_for(lambda: "a renewal in the shard main failed" in "".join(logs.output))
        steps = ["acquire_failed", "acquired", "released", "acquired", "renewal_failed", "renewed"]
        self.assertEqual(kinds, steps)
        self.assertEqual((last.kind, last.name, last.seconds > 1300), ("lost", "b", True))
