"""Runs seeded programs, with a fault at each step in turn, while a rival tries to deposit.

No accepted deposit may vanish. SEEDS=100-200 runs other seeds.
"""

import asyncio
import contextlib
import gc
import itertools
import os
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from fake_node import wait_for
from programs import program_of

import holdfast
import holdfast.aio
from holdfast.testing import FakeNode

SEEDS = range(*map(int, os.environ.get("SEEDS", "0-21").split("-")))
CLOSES = ("close inside", "close outside", "drain")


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
        self.steps, self.closing = 0, None

    def step(self):
        if self.steps == self.at:
            self.strike()
        self.rival_deposits()

    async def step_in_task(self):
        if self.steps == self.at and self.fault == "close inside":
            await self.tasks.close()
        elif self.steps == self.at:
            self.strike()
        self.rival_deposits()

    def strike(self):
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

    def execute(self, source):
        is_async = source.startswith("async")
        names = vars(contextlib) | vars(holdfast) | {"name": self.name, "store": self.store}
        names["collect"] = self.collect
        if is_async:
            names |= {"client": self.tasks, "step": self.step_in_task}
            names["beside"] = lambda job: asyncio.create_task(job())
        else:
            names |= {"client": self.client, "step": self.step}
            names["beside"] = lambda job: self.test.pool.submit(job).result()
        exec(source, names)
        with contextlib.suppress(holdfast.LeaseLost, holdfast.ClientClosed, holdfast.LockBusy):
            asyncio.run(names["main"]()) if is_async else names["main"]()
        # A lease that the program has dropped would last through the drain.
        self.client._core.config.drain_timeout = 0
        self.client.close(release_all=True)
        if self.closing:
            self.closing.result()


class Programs(unittest.TestCase):
    def setUp(self):
        self.enterContext(warnings.catch_warnings(action="ignore", category=ResourceWarning))
        limits = {"_closing.STOP_S": 0, "_closing.POLL_S": 0.001, "_cleanup.CLOSE_S": 120}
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
                self.assertEqual(run.store.balance, run.store.accepted)
            if run.steps <= at:
                break
