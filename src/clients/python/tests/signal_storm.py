"""Interrupts a client with real signals whose handler raises, and checks that it still works.

usage: signal_storm.py URL SIGNALS

It ends with status 0 if the client then renews, releases and closes. If it hangs, it prints the
stacks of all threads.
"""

import faulthandler
import gc
import itertools
import logging
import random
import signal
import sys
import threading
import time
import warnings
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import holdfast

HANG_S = 120
HOUR = 3600
CHANCE = random.Random(1)


class TimeLimit(Exception):
    pass


class Alarm:
    """Raises once in a call, at a random moment of the time that such a call takes."""

    def __init__(self) -> None:
        self.count, self._is_armed = 0, False
        self._seconds: dict[object, float] = {}
        signal.signal(signal.SIGALRM, self._ring)

    def _ring(self, *_: object) -> None:
        if self._is_armed:
            self._is_armed = False
            self.count += 1
            raise TimeLimit

    def interrupt(self, call: Callable[[str], object], name: str) -> None:
        faulthandler.dump_traceback_later(HANG_S, exit=True)
        count, seconds = self.count, self._seconds.get(call, 0.001)
        with suppress(TimeLimit):
            try:
                self._is_armed = True
                signal.setitimer(signal.ITIMER_REAL, CHANCE.uniform(0.000_001, seconds))
                call(name)
            finally:
                self._is_armed = False
        # This settles where a tenth of the calls end before their signal.
        self._seconds[call] = max(0.000_01, seconds * (1.01 if self.count > count else 0.91))


def wait_for(condition: Callable[[], object]) -> None:
    faulthandler.dump_traceback_later(HANG_S, exit=True)
    while not condition():
        gc.collect()
        time.sleep(0.02)


def storm(client: holdfast.Client, kept: holdfast.Lease, signals: int) -> None:
    def block(name: str) -> None:
        with client.lock(name, ttl=HOUR, wait=None) as lease:
            lease.check()

    def nested(name: str) -> None:
        with client.lock(name, ttl=HOUR), client.lock(name, reentrant=True) as lease:
            lease.release()

    def look(_: str) -> None:
        kept.check()
        kept.lost.wait(0.000_001)

    def busy(_: str) -> None:
        with suppress(holdfast.LockBusy):
            client.acquire("busy", ttl=HOUR, wait=CHANCE.choice([0, 0.001]))

    calls = [block, block, client.locked("{name}", ttl=HOUR)(lambda name: None), nested]
    alarm, numbers = Alarm(), itertools.count()
    while alarm.count < signals:
        alarm.interrupt(CHANCE.choice([*calls, look, busy, client.get]), f"job-{next(numbers)}")


def jobs_in_use(client: holdfast.Client) -> int:
    with client.watch_prefix("job-", snapshot=True) as events:
        return len(next(events).locks)


def main(url: str, signals: int) -> None:
    renewed, is_over = threading.Event(), threading.Event()

    def hear(activity: holdfast.Activity) -> None:
        if activity.kind == "renewed":
            renewed.set()

    def work_beside() -> None:
        while not is_over.wait(0.01):
            with client.lock("beside", ttl=HOUR, wait=None):
                kept.check()

    client = holdfast.Client(url, timeout=HOUR, on_activity=hear)
    with holdfast.Client(url, timeout=HOUR) as rival, ThreadPoolExecutor(1) as pool:
        busy = rival.acquire("busy", ttl=HOUR)
        with rival.lock("job-control"):
            assert jobs_in_use(rival) == 1
        kept = client.acquire("kept", ttl=HOUR)
        beside = pool.submit(work_beside)
        try:
            storm(client, kept, signals)
        finally:
            is_over.set()
        beside.result()
        wait_for(lambda: jobs_in_use(rival) == 0)
        wait_for(lambda: rival.get("busy").waiters == 0)
        print("it has released", flush=True)

        # A wait makes the session renew every few seconds, whatever its TTL is.
        before = rival.get("kept").details["holder"]["expires_at"]
        renewed.clear()
        waiting = pool.submit(client.acquire, "busy", ttl=HOUR, wait=None)
        wait_for(lambda: rival.get("kept").details["holder"]["expires_at"] > before)
        wait_for(renewed.is_set)
        kept.check()
        print("it renews", flush=True)

        client.close(release_all=True)
        assert isinstance(waiting.exception(), holdfast.ClientClosed)
        assert kept.lost.wait() and rival.get("kept").holder is None
        wait_for(lambda: rival.get("busy").waiters == 0)
        busy.release()
    wait_for(lambda: all(each.name != "holdfast" for each in threading.enumerate()))
    print("it has closed")


if __name__ == "__main__":
    warnings.simplefilter("ignore", ResourceWarning)
    logging.getLogger("holdfast").addHandler(logging.NullHandler())
    main(sys.argv[1], int(sys.argv[2]))
