"""The Python client's process in a soak; see resident.ts. Its argument is a token file."""

import itertools
import json
import random
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from threading import Event, Lock, Thread

import holdfast

CALLERS = 4
WATCHERS = 48
WATCH_SECONDS = 60

counts = {"operations": 0, "watches": 0, "failures": 0}
counting = Lock()
ending = Event()
names = itertools.count()


def count(what: str, more: int = 1) -> None:
    with counting:
        counts[what] += more


def repeat(step: Callable[[holdfast.Client], None], client: holdfast.Client) -> None:
    while not ending.is_set():
        try:
            step(client)
        except holdfast.HoldfastError as error:
            count("failures")
            print(f"Python: {error!r}", file=sys.stderr)
            ending.wait(1)


def lock(client: holdfast.Client) -> None:
    """One lock in four has a name that the other threads want too."""
    number = next(names)
    name = "python/hot" if number % 4 == 0 else f"python/{number}"
    with client.lock(name, metadata="m" * random.randrange(1024)):
        ending.wait(1.5)
    count("operations", 2)


def watch(client: holdfast.Client) -> None:
    with client.watch("bell") as events:
        seconds = WATCH_SECONDS * (0.5 + random.random())
        for _ in itertools.islice(events, int(seconds / 3)):  # An event comes every 3 s or so.
            if ending.is_set():
                break
    count("watches")


def report(_: holdfast.Client) -> None:
    ending.wait(1)
    with counting:
        print(json.dumps(counts), flush=True)


def main() -> None:
    with holdfast.Client(token_file=sys.argv[1]) as client, client.lock("resident/python") as held:
        standby = ThreadPoolExecutor().submit(client.lead, "standby/Python", "python", id)
        steps = [report, *[lock] * CALLERS, *[watch] * WATCHERS]
        threads = [Thread(target=repeat, args=(step, client), daemon=True) for step in steps]
        for thread in threads:
            thread.start()
        sys.stdin.read()
        ending.set()
        client.acquire("bell").release()  # This event ends the watches.
        for thread in threads:
            thread.join()
        standby.result()
        held.check()


main()
