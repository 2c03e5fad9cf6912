"""Many tasks share one lock, and each gives up after a limit. It prints the calls of each slice."""

import argparse
import asyncio
import time
from contextlib import suppress

import holdfast.aio


async def main(flags: argparse.Namespace) -> None:
    counts, began, limit = [0] * flags.slices, time.monotonic(), flags.limit_ms / 1000

    def slice_now() -> int:
        return int((time.monotonic() - began) * 1000 / flags.slice_ms)

    async def call(client: holdfast.aio.Client) -> None:
        own, wait = (limit, None) if flags.by_caller else (None, limit)
        async with asyncio.timeout(own), client.lock("hot", wait=wait):
            if (at := slice_now()) < flags.slices:
                counts[at] += 1
            await asyncio.sleep(flags.work_ms / 1000)

    async def repeat(client: holdfast.aio.Client) -> None:
        while slice_now() < flags.slices:
            with suppress(TimeoutError):
                await call(client)

    async with holdfast.aio.Client(flags.endpoints) as client:
        await asyncio.gather(*(repeat(client) for _ in range(flags.callers)))
    print(counts)


parser = argparse.ArgumentParser()
parser.add_argument("--by-caller", action="store_true", help="use asyncio.timeout, and not wait=")
for name in ("callers", "slices", "slice-ms", "limit-ms", "work-ms"):
    parser.add_argument(f"--{name}", type=int, required=True)
parser.add_argument("endpoints", nargs="+")
asyncio.run(main(parser.parse_args()))
