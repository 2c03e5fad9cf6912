"""Writes small programs that deposit under a lock, in the forms that people write.

A program is asyncio source. Without its `async` and `await`, it is one for the blocking client.
Each deposit reads, does something else, and then writes with the token that its lease has by then.
"""

import itertools
import random
import re
import textwrap

# BODY stands for work under `lease`, and N for a number that makes names unique.
HOLDING = [
    "async with client.lock(name) as lease:\n    BODY",
    "async with await client.acquire(name) as lease:\n    BODY",
    "async with AsyncExitStack() as stack:\n"
    "    lease = await stack.enter_async_context(client.lock(name))\n    BODY",
    "@client.locked(name)\nasync def work(*, lease):\n    BODY\nawait work()",
    "async def work(lease):\n    BODY\nawait client.lead(name, 'me', work)",
    "async def rows():\n    async with client.lock(name) as lease:\n        yield lease\n"
    "async for lease in rows():\n    BODY",
    "lease = await client.lock(name).__aenter__()\ncollect()\n"
    "try:\n    BODY\nfinally:\n    await lease.__aexit__(*exc_info())",
    "lease = await client.acquire(name)\ntry:\n    BODY\nfinally:\n    await lease.release()",
    "lease = await client.elect(name, 'me')\ntry:\n    BODY\nfinally:\n    await lease.release()",
    "@client.locked(name)\nasync def work(*, lease):\n"
    "    async def rows():\n        BODY\n        yield\n    return rows()\n"
    "with suppress(TypeError):\n    async for _ in await work():\n        pass",
    "@client.locked(name)\nasync def work(*, lease):\n"
    "    async def later():\n        BODY\n    return submit(later)\nawait finish(await work())",
]
AROUND = [
    "BODY",
    "with suppress(LeaseLost):\n    BODY",
    "for _ in range(2):\n    with suppress(LeaseLost):\n        BODY\n        break",
    "async def job():\n    BODY\nawait beside(job)",
]
INSIDE = [
    "async with client.lock(name, reentrant=True, wait=0) as innerN:\n    BODY",
    "async with client.lock(name, reentrant=True, wait=0) as innerN:\n    await innerN.release()",
    "for _ in range(2):\n    with suppress(HoldfastError):\n"
    "        async with client.lock(name, reentrant=True, wait=0):\n            BODY\n"
    "        break",
    "async with client.lock(name + '/N'):\n    BODY",
    "with suppress(HoldfastError):\n"
    "    if other := await client.try_acquire(name):\n        await other.release()",
    "with suppress(HoldfastError):\n    await client.acquire(name + '/N', wait=0)\ncollect()",
    "with suppress(LeaseLost):\n    lease.check()\n    BODY",
    "if lease.state == 'held':\n    BODY",
    "try:\n    BODY\nfinally:\n    collect()",
    "async def jobN():\n    await step()\nawait beside(jobN)",
    "async def branchN():\n    with suppress(HoldfastError):\n"
    "        async with client.lock(name, reentrant=True, wait=0) as own:\n"
    "            read = store.read(own.token)\n            await step()\n"
    "            store.write(own.token, read + 1)\nawait twice(branchN)",
]
# An asyncio program may end its work with a deposit in a thread, for which it gives up waiting.
THREADS = [
    "asyncio.to_thread(deposit, lease)",
    "asyncio.get_running_loop().run_in_executor(None, deposit, lease)",
    "asyncio.gather(asyncio.to_thread(deposit, lease), asyncio.sleep(0))",
    "asyncio.shield(asyncio.to_thread(deposit, lease))",
]
DEPOSIT = "balance = store.read(lease.token)\nBODY\nstore.write(lease.token, balance + 1)"
BLOCKING = {
    "async |await ": "",
    "AsyncExitStack": "ExitStack",
    "enter_async_context": "enter_context",
    "__a(enter|exit)__": r"__\1__",
}


def fill(form, body):
    return re.sub("(?m)^( *)BODY", lambda found: textwrap.indent(body, found[1]), form)


def program_of(seed):
    """Return the source of `main`. Consecutive seeds take each form of holding in both clients."""
    chance, numbers = random.Random(seed), itertools.count()

    def inside(depth):
        if depth == 0:
            return "await step()"
        form = chance.choice(INSIDE).replace("N", str(next(numbers)))
        return fill(form, inside(depth - 1)) + "\nawait step()"

    holding = HOLDING[seed // 2 % len(HOLDING)]
    body = "await step()\n" + fill(DEPOSIT, inside(chance.randint(1, 3)))
    if seed % 2 == 0 and chance.random() < 0.5:
        body += f"\nawait give_up({chance.choice(THREADS)})"
    work = fill(holding, body)
    source = fill("async def main():\n    BODY", fill(chance.choice(AROUND), work))
    for pattern, replacement in BLOCKING.items() if seed % 2 else ():
        source = re.sub(pattern, replacement, source)
    return source
