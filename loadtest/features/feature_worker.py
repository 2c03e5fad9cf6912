"""The worker for Python's threads and for asyncio. workers.ts describes its input and output."""

import asyncio
import sys
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import holdfast
import holdfast.aio

WAIT_S = 60
CAPACITY = 16


def arguments_of(operation: str, name: str, text: str, caller: int) -> dict[str, Any]:
    """Return those of the operation's acquire."""
    special: dict[str, dict[str, Any]] = {
        "shared": {"shared": True},
        "semaphore": {"capacity": CAPACITY},
        "set": {"name": [name + end for end in ("", "b", "c", "d")]},
        "metadata": {"metadata": text},
        "owner": {"owner": f"caller-{caller}"},
        "ticket": {"detachable": True},
    }
    return {"name": name, "wait": WAIT_S} | special.get(operation, {})


def blocking(
    client: holdfast.Client, operation: str, text: str, asked: dict[str, Any]
) -> Callable[[], object]:
    def plain() -> None:
        client.acquire(**asked).release()

    def block() -> None:
        with client.lock(**asked):
            pass

    def election() -> None:
        leadership = client.elect(value="starting", **asked)
        leadership.proclaim(text)
        leadership.release()

    def ticket() -> None:
        client.resume(client.acquire(**asked).detach()).release()

    def watch() -> None:
        (lease := client.acquire(**asked)).release()
        with client.watch(lease.name, revision=lease.token) as events:
            next(each for each in events if each.type == "ended")

    def get() -> None:
        client.get(asked["name"])

    return {f.__name__: f for f in (block, election, ticket, watch, get)}.get(operation, plain)


def awaited(
    client: holdfast.aio.Client, operation: str, text: str, asked: dict[str, Any]
) -> Callable[[], Awaitable[object]]:
    async def plain() -> None:
        await (await client.acquire(**asked)).release()

    async def block() -> None:
        async with client.lock(**asked):
            pass

    async def election() -> None:
        leadership = await client.elect(value="starting", **asked)
        await leadership.proclaim(text)
        await leadership.release()

    async def ticket() -> None:
        lease = await client.acquire(**asked)
        await (await client.resume(await lease.detach())).release()

    async def watch() -> None:
        await (lease := await client.acquire(**asked)).release()
        async with client.watch(lease.name, revision=lease.token) as events:
            while (await anext(events)).type != "ended":
                pass

    async def get() -> None:
        await client.get(asked["name"])

    return {f.__name__: f for f in (block, election, ticket, watch, get)}.get(operation, plain)


def job_of(line: str) -> tuple[float, list[tuple[str, str, dict[str, Any]]]]:
    """Return when it ends, and what each caller does."""
    operation, ms, text, *names = line.rstrip("\n").split("\t")
    asked = [arguments_of(operation, name, text, at) for at, name in enumerate(names)]
    return time.monotonic() + int(ms) / 1000, [(operation, text, each) for each in asked]


def in_threads(client: holdfast.Client, line: str) -> int:
    end, callers = job_of(line)

    def repeat(cycle: Callable[[], object]) -> int:
        cycles = 0
        while not cycles or time.monotonic() < end:
            cycle()
            cycles += 1
        return cycles

    with ThreadPoolExecutor(len(callers)) as pool:
        return sum(pool.map(repeat, [blocking(client, *each) for each in callers]))


async def in_tasks(client: holdfast.aio.Client, line: str) -> int:
    end, callers = job_of(line)

    async def repeat(cycle: Callable[[], Awaitable[object]]) -> int:
        cycles = 0
        while not cycles or time.monotonic() < end:
            await cycle()
            cycles += 1
        return cycles

    return sum(await asyncio.gather(*[repeat(awaited(client, *each)) for each in callers]))


async def serve_tasks(endpoints: str) -> None:
    async with holdfast.aio.Client(endpoints) as client:
        for line in sys.stdin:
            print(await in_tasks(client, line), flush=True)


def main(kind: str, endpoints: str) -> None:
    if kind == "asyncio":
        return asyncio.run(serve_tasks(endpoints))
    with holdfast.Client(endpoints) as client:
        for line in sys.stdin:
            print(in_threads(client, line), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
