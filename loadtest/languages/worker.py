"""Takes locks through a Python library. worker-load.ts describes the arguments and the output."""

from __future__ import annotations

import importlib
import os
import sys
import threading
import time
import traceback
from collections import deque
from collections.abc import Callable
from typing import Any, Protocol

REPORT_EVERY_S = 0.02


class Library(Protocol):
    def acquire(self, name: str) -> Any: ...
    def release(self, held: Any) -> None: ...
    def close(self) -> None: ...


class Holdfast:
    def __init__(self, endpoints: list[str], ttl_s: int) -> None:
        self.client = importlib.import_module("holdfast").Client(endpoints)
        self.ttl_s = ttl_s

    def acquire(self, name: str) -> Any:
        return self.client.acquire(name, ttl=self.ttl_s, wait=0)

    def release(self, held: Any) -> None:
        held.check()
        held.release()

    def close(self) -> None:
        self.client.close()


class Etcd:
    def __init__(self, endpoints: list[str], ttl_s: int) -> None:
        host, port = endpoints[0].split(":")
        options = [("grpc.enable_http_proxy", 0)]
        self.client = importlib.import_module("etcd3").client(host, port, grpc_options=options)
        self.ttl_s = ttl_s
        self.locks: dict[str, Any] = {}

    def acquire(self, name: str) -> Any:
        # A lock object is reused, because each new one generates a UUID.
        if name not in self.locks:
            self.locks[name] = self.client.lock(name, ttl=self.ttl_s)
        if not self.locks[name].acquire():
            raise RuntimeError(f"{name} was not acquired")
        return self.locks[name]

    def release(self, held: Any) -> None:
        if not held.release():
            raise RuntimeError(f"{held.name} was not released")

    def close(self) -> None:
        self.client.close()


class Redis:
    def __init__(self, endpoints: list[str], ttl_s: int) -> None:
        host, port = endpoints[0].split(":")
        self.client = importlib.import_module("redis").Redis(host, int(port))
        self.ttl_s = ttl_s

    def acquire(self, name: str) -> Any:
        lock = self.client.lock(name, timeout=self.ttl_s)
        if not lock.acquire(blocking=False):
            raise RuntimeError(f"{name} was not acquired")
        return lock

    def release(self, held: Any) -> None:
        held.release()

    def close(self) -> None:
        self.client.close()


LIBRARIES: dict[str, Callable[[list[str], int], Library]] = {
    "holdfast": Holdfast,
    "etcd": Etcd,
    "redis": Redis,
    "redis_volatile": Redis,
}


class Worker:
    def __init__(self, library: Library) -> None:
        self.library = library
        self.stopped = threading.Event()
        self.lines: deque[str] = deque()

    def timed(self, kind: str, operation: Callable[[Any], Any], argument: Any) -> Any:
        began_ns = time.perf_counter_ns()
        result = operation(argument)
        self.lines.append(f"{kind} {time.perf_counter_ns() - began_ns}\n")
        return result

    def cycle(self, names: list[str]) -> None:
        while not self.stopped.is_set():
            held = self.timed("acquire", self.library.acquire, names[0])
            self.timed("release", self.library.release, held)

    def hold(self, names: list[str]) -> None:
        leases = [self.timed("acquire", self.library.acquire, name) for name in names]
        self.stopped.wait()
        for held in leases:
            self.timed("release", self.library.release, held)

    def report(self) -> None:
        sys.stdout.write("".join(self.lines.popleft() for _ in range(len(self.lines))))
        sys.stdout.flush()

    def stop_at_end_of_input(self) -> None:
        sys.stdin.read()
        self.stopped.set()


def fail(failure: threading.ExceptHookArgs) -> None:
    traceback.print_exception(failure.exc_type, failure.exc_value, failure.exc_traceback)
    os._exit(1)


def main() -> None:
    service, mode, endpoints = sys.argv[1:4]
    callers, name_count, ttl_s = map(int, sys.argv[4:])
    threading.excepthook = fail
    worker = Worker(LIBRARIES[service](endpoints.split(","), ttl_s))
    names = [f"load/{index}" for index in range(name_count)]
    work = worker.hold if mode == "hold" else worker.cycle
    threads = [threading.Thread(target=work, args=(names[at::callers],)) for at in range(callers)]
    threads.append(threading.Thread(target=worker.stop_at_end_of_input))
    for thread in threads:
        thread.start()
    while not worker.stopped.wait(REPORT_EVERY_S):
        worker.report()
    for thread in threads:
        thread.join()
    worker.report()
    worker.library.close()


if __name__ == "__main__":
    main()
