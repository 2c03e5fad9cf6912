"""The Python worker of the network profile, which ../network/timeline.ts describes."""

from __future__ import annotations

import importlib
import itertools
import os
import sys
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import Any

PAUSE_S = 0.02
REPORT_EVERY_S = 0.1
WAIT_S = 600

holdfast = importlib.import_module("holdfast")


def say(line: str) -> None:
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def succeeds(task: Callable[[], object]) -> bool:
    try:
        task()
    except holdfast.HoldfastError as error:
        say(f"error {error!r}")
        return False
    return True


def start(task: Callable[[], object], line_after: str = "") -> None:
    def run() -> None:
        if succeeds(task) and line_after:
            say(line_after)

    threading.Thread(target=run, daemon=True).start()


def report_until_lost(lease: Any, ttl_s: str) -> None:
    while not lease.lost.is_set():
        say(f"held {ttl_s} {lease.remaining() * 1000}")
        time.sleep(REPORT_EVERY_S)


def cycle(client: Any, name: str) -> None:
    client.acquire(name).release()


def keep_busy(client: Any, prefix: str) -> None:
    for index in itertools.count():
        began_s = time.perf_counter()
        if succeeds(partial(cycle, client, f"{prefix}/{index}")):
            say(f"ok {(time.perf_counter() - began_s) * 1000}")
        time.sleep(PAUSE_S)


def main() -> None:
    endpoints, prefix, ttls = sys.argv[1:]
    connect = partial(holdfast.Client, endpoints.split(","))
    holders = {ttl_s: connect() for ttl_s in ttls.split(",")}
    for ttl_s, holder in holders.items():
        lease = holder.acquire(f"{prefix}/held-{ttl_s}", ttl=int(ttl_s))
        start(partial(report_until_lost, lease, ttl_s), f"lost {ttl_s}")
    busy, waiter, watcher, caller = connect(), connect(), connect(), connect()
    awaited, watched = busy.acquire(f"{prefix}/awaited"), busy.acquire(f"{prefix}/watched")
    start(lambda: waiter.acquire(awaited.name, wait=WAIT_S), "wait")
    events = watcher.watch(watched.name, revision=watched.token + 1)
    start(lambda: next(events), "watch")
    call = partial(cycle, caller, f"{prefix}/call")
    call()
    say("ready")
    start(lambda: keep_busy(busy, prefix))
    for _ in sys.stdin:
        start(awaited.release)
        start(watched.release)
        start(call, "call")
    os._exit(0)


if __name__ == "__main__":
    main()
