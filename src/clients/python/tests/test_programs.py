"""Runs seeded programs, with a fault at each step in turn, while a rival tries to deposit.

No accepted deposit may vanish, and the lock must be free afterwards.
SEEDS=100-200 runs other seeds.
"""

import asyncio
import contextlib
import gc
import itertools
import os
import sys
import threading
import unittest
import warnings
from concurrent.futures import Future, ThreadPoolExecutor
from unittest import mock

from fake_node import wait_for
from programs import program_of

import holdfast
import holdfast.aio
from holdfast.testing import FakeNode

SEEDS = range(*map(int, os.environ.get("SEEDS", "0-22").split("-")))
CLOSES = ("close inside", "close outside", "drain")
EXPECTED = (holdfast.LeaseLost, holdfast.ClientClosed, holdfast.LockBusy, TimeoutError)


class Store:
    def __init__(self, checks_tokens):
        self.balance = self.accepted = self._newest = 0
        self._checks_tokens = checks_tokens

    def read(self, token):
        if self._checks_tokens and token < self._newest:
            raise holdfast.StaleToken("a newer holder has used the store")
        self._newest = max(self._newest, token)
        return self.balance

    def write(self, token, balance):
        self.read(token)
        self.balance, self.accepted = balance, self.accepted + 1


class Run:
    """After a loss only tokens protect the store. After a close the lock alone must."""

    def __init__(self, test, name, fault, at):
        self.test, self.name, self.fault, self.at = test, name, fault, at
        self.store = Store(checks_tokens=fault == "loss")
        self.client = test.node.client(**({"drain_timeout": 600} if fault == "drain" else {}))
        self.tasks = holdfast.aio.Client._over(self.client)
        self.steps, self.closing, self.jobs, self.has_struck = 0, None, {}, False
        self.has_read, self.may_write = threading.Event(), threading.Event()

    def step(self):
        if self.steps == self.at:
            self.strike()
        self.rival_deposits()

    async def step_in_task(self):
        if self.steps == self.at and self.fault == "close inside":
            self.has_struck = True
            await self.tasks.close()
        elif self.steps == self.at:
            self.strike()
        self.rival_deposits()

    def strike(self):
        self.has_struck = True
        if self.fault == "loss":
            self.test.node.revoke(self.name)
        elif self.fault == "close inside":
            self.client.close()
        elif self.fault == "close outside":
            self.test.pool.submit(self.client.close).result()
        else:
            self.closing = self.test.pool.submit(self.client.close)
            wait_for(lambda: self.client._core.acquiring.is_cancelled)

    def rival_deposits(self):
        self.steps += 1
        if lease := self.test.rival.try_acquire(self.name):
            with lease:
                self.store.write(lease.token, self.store.read(lease.token) + 1)

    def collect(self):
        gc.collect()
        for session in self.client._core.sessions.all():
            with session.lock:
                session.cleanup.find_abandoned()

    def deposit(self, lease):
        """Pause between the read and the write until the program has ended."""
        with contextlib.suppress(holdfast.StaleToken):
            try:
                balance = self.store.read(lease.token)
            finally:
                self.has_read.set()
            self.may_write.wait()
            self.store.write(lease.token, balance + 1)

    async def give_up(self, waiting):
        task = asyncio.ensure_future(waiting)
        try:
            while not self.has_read.is_set():
                await asyncio.sleep(0.001)
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
        raise TimeoutError

    def submit(self, job):
        """Return the future of a job that begins only in `finish`."""
        self.jobs[future := Future()] = job
        return future

    async def run_in_task(self, main):
        try:
            await main()
        finally:
            self.end_jobs()
            self.rival_deposits()
            self.may_write.set()

    def end_jobs(self):
        while self.jobs:
            self.jobs.popitem()[0].set_result(None)

    def can_lock_again(self):
        """Only a block that the client has cancelled leaves its lock to expire."""
        sessions = self.client._core.sessions.all()
        return not self.test.rival.get(self.name).holder or any(e.expiring for e in sessions)

    def execute(self, source):
        is_async = source.startswith("async")
        names = vars(contextlib) | vars(holdfast) | {"name": self.name, "store": self.store}
        names |= {"collect": self.collect, "submit": self.submit, "exc_info": sys.exc_info}
        if is_async:
            names |= {"client": self.tasks, "step": self.step_in_task}
            names["beside"] = lambda job: asyncio.create_task(job())
            names["twice"] = lambda job: asyncio.gather(job(), job())
            names["finish"] = lambda future: asyncio.create_task(self.jobs[future]())
            names |= {"asyncio": asyncio, "deposit": self.deposit, "give_up": self.give_up}
        else:
            names |= {"client": self.client, "step": self.step}
            names["beside"] = lambda job: self.test.pool.submit(job).result()
            names["twice"] = lambda job: [names["beside"](job) for _ in range(2)]
            names["finish"] = lambda future: names["beside"](self.jobs[future])
        exec(source, names)
        with contextlib.suppress(*EXPECTED):
            asyncio.run(self.run_in_task(names["main"])) if is_async else names["main"]()
        self.end_jobs()
        wait_for(self.can_lock_again)
        # A lease that the program has dropped would last through the drain.
        for hold in list(self.client._core.closing._holds()):
            with contextlib.suppress(holdfast.LeaseLost):
                holdfast.Lease(hold).release()
        self.client.close()
        if self.closing:
            self.closing.result()


class Programs(unittest.TestCase):
    def setUp(self):
        self.enterContext(warnings.catch_warnings(action="ignore", category=ResourceWarning))
        limits = {"_closing.STOP_S": 0, "_closing.POLL_S": 0.001, "_cleanup.CLOSE_S": 120}
        limits |= {f"testing._machine.{each}_TTL_MS": 3_600_000 for each in ("SESSION", "LEASE")}
        for name, value in (limits | {"_client.BACKOFF_MAX_S": 0, "aio.BACKOFF_MAX_S": 0}).items():
            self.enterContext(mock.patch(f"holdfast.{name}", value))
        self.pool = self.enterContext(ThreadPoolExecutor(4))
        self.addCleanup(gc.unfreeze)

    def test_no_accepted_deposit_vanishes(self):
        for seed in SEEDS:
            with FakeNode() as self.node:
                self.rival = self.node.client()
                gc.freeze()  # This makes the programs' collections fast.
                for fault in ("loss", CLOSES[seed % len(CLOSES)]):
                    self.run_with(seed, fault)

    def run_with(self, seed, fault):
        source = program_of(seed)
        for at in itertools.count():
            run = Run(self, f"{seed}/{fault}/{at}", fault, at)
            with self.subTest(f"seed {seed}, {fault} at step {at}:\n{source}\n"):
                run.execute(source)
                cause = fault if run.has_struck else "no fault"
                self.assertEqual(run.store.balance, run.store.accepted, f"after {cause}")
            if not run.has_struck:
                break
