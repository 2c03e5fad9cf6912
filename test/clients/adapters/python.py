"""The conformance adapter of the Python client.

Each request runs in a thread of its own, except that an abortable acquire is a task of asyncio.
"""

import json
import logging
import os
import select
import sys
import threading
import time
from contextlib import closing, contextmanager
from functools import partial, reduce

import holdfast
import holdfast._clock

DURATIONS = {
    "ttl_ms": "ttl",
    "wait_ms": "wait",
    "hold_ms_min": "min_hold",
    "hold_ms_max": "max_hold",
    "lock_delay_ms": "lock_delay",
}
FEATURES = ["namespaces", "prefix_watches", "tickets", "batches"]
FEATURES += ["standby", "lead", "blocks", "warnings", "callbacks", "token_function", "proclaims"]
writing = threading.Lock()
blocks_may_end = threading.Event()


def send(request, **message):
    with writing:
        print(json.dumps({"id": request["id"], **message}), flush=True)


def options_of(request):
    options = {name: request[key] / 1000 for key, name in DURATIONS.items() if key in request}
    options |= {key: request.get(key) for key in ("metadata", "permits", "capacity", "detachable")}
    if request.get("forever"):
        options["wait"] = None
    return options | {"shared": request.get("mode") == "shared"}


def hang():
    threading.Event().wait()


class Aborted(Exception):
    pass


@contextmanager
def reporting_errors(request):
    try:
        yield
    except holdfast.HoldfastError as error:
        field = error.details.get("field", "")
        send(request, error={"code": error.code, "message": str(error), "field": field})
    except Aborted:
        send(request, error={"code": "CANCELLED", "message": "the call was aborted"})
    except Exception as error:
        send(request, error={"message": repr(error)})


class Tasks:
    """An event loop with a client of its own. Few scenarios need it, and its import is slow."""

    def __init__(self, endpoints, options):
        global asyncio
        import asyncio

        import holdfast.aio

        self.client = holdfast.aio.Client(endpoints, **options)
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def start(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop)


class Adapter:
    def __init__(self):
        self.leases = {}
        self.aborts = {}
        self.tasks = None
        self.is_token_hung = False
        self.unread = b""

    def run(self):
        if "TEST_SKIPPED_MS_FILE" in os.environ:
            follow_skips(os.environ["TEST_SKIPPED_MS_FILE"])
        # Unlike a plain read, select lets other green threads run.
        while select.select([sys.stdin], [], []) and (chunk := os.read(0, 65536)):
            self.unread += chunk
            while b"\n" in self.unread:
                line, self.unread = self.unread.split(b"\n", 1)
                self.start(json.loads(line))

    def start(self, request):
        if request.get("abortable"):
            self.tasks = self.tasks or Tasks(*self.arguments)
            self.aborts[request["id"]] = self.tasks.start(self.acquire_in_task(request))
        else:
            threading.Thread(target=self.serve, args=(request,), daemon=True).start()

    def serve(self, request):
        with reporting_errors(request):
            send(request, result=getattr(self, request["op"])(request) or {})

    def hello(self, _):
        return {"protocol": "http", "features": [*FEATURES]}

    def clock(self, _):
        return {"clock_ms": holdfast._clock.now() * 1000}

    def connect(self, request):
        options = {key: value for key, value in request.items() if key.endswith("_file")}
        options["timeout"] = request["deadline_ms"] / 1000
        if request.get("token_function"):
            options["token"] = partial(self.read_token, options.pop("token_file"))
        if request.get("hung_hook"):
            options["on_activity"] = lambda activity: activity.kind == "acquired" or hang()
        self.client = holdfast.Client(request["endpoints"], **options)
        self.arguments = request["endpoints"], options

    def read_token(self, file):
        if self.is_token_hung:
            hang()
        with open(file) as text:
            return text.read().strip()

    def hang_token(self, _):
        self.is_token_hung = True

    def refuse_threads(self, request):
        threading.stack_size(1 << 60)  # No system has room for such a stack.
        send(request, item={})
        while not os.path.exists(request["until_file"]):
            time.sleep(0.02)
        threading.stack_size(0)

    def warnings(self, request):
        handler = logging.Handler(logging.WARNING)
        handler.emit = lambda record: send(request, item={"message": handler.format(record)})
        logging.getLogger("holdfast").addHandler(handler)
        hang()

    def view(self, request):
        return reduce(holdfast.Namespace.namespace, request.get("namespace", []), self.client)

    def keep(self, request, lease):
        self.leases[request["id"]] = lease
        return {"token": lease.token, "names": lease.names, "relative_names": lease.relative_names}

    def acquire(self, request):
        return self.keep(
            request, self.view(request).acquire(request["names"], **options_of(request))
        )

    async def acquire_in_task(self, request):
        with reporting_errors(request):
            try:
                lease = await self.tasks.client.acquire(request["names"], **options_of(request))
            except asyncio.CancelledError:
                raise Aborted from None
            send(request, result=self.keep(request, lease))

    def abort(self, request):
        self.aborts[request["target"]].cancel()

    def elect(self, request):
        lease = self.view(request).elect(request["name"], request["value"], **options_of(request))
        return self.keep(request, lease)

    def lead(self, request):
        def work(leadership):
            send(request, item={"token": leadership.token})
            leadership.lost.wait()
            send(request, item={"token": 0})

        self.view(request).lead(request["name"], request["value"], work, **options_of(request))

    def block(self, request):
        with self.view(request).lock(request["name"], **options_of(request)) as lease:
            send(request, item={"token": lease.token})
            lease.lost.wait()
            send(request, item={"token": 0})
            blocks_may_end.wait()

    def end_blocks(self, _):
        blocks_may_end.set()

    def state(self, request):
        lease = self.leases[request["lease"]]
        return {"held": lease.state == "held", "remaining_ms": lease.remaining() * 1000}

    def spin(self, request):
        lease = self.leases[request["lease"]]
        start = held_at = now = time.monotonic()
        send(request, item={})
        while lease.state == "held":
            held_at, now = now, time.monotonic()
        return {"held_for_ms": (held_at - start) * 1000}

    def on_lost(self, request):
        self.leases[request["lease"]].lost.wait()
        send(request, item={})

    def hang_on_lost(self, request):
        self.leases[request["lease"]].on_lost(lambda _: send(request, item={}) or hang())
        send(request, item={})
        hang()

    def proclaim(self, request):
        self.leases[request["lease"]].proclaim(request["value"])

    def release(self, request):
        released = self.leases[request["lease"]].release()
        if request["lease"] in self.aborts:
            self.tasks.start(released).result()

    def get(self, request):
        lock = self.view(request).get(request["name"])
        tokens = [holder.token for holder in lock.holders]
        return {"name": lock.name, "tokens": tokens, "waiters": lock.waiters}

    def watch(self, request):
        for event in self.view(request).watch(request["name"], revision=request["revision"]):
            send(request, item={"type": event.type, "token": event.token, "name": event.name})

    def watch_prefix(self, request):
        for event in self.view(request).watch_prefix(request["name"], snapshot=True):
            names = [lock.name for lock in event.locks]
            send(request, item={"type": event.type, "name": event.name, "names": names})

    def detach(self, request):
        return {"ticket": self.leases[request["lease"]].detach()}

    def resume(self, request):
        return self.keep(request, self.view(request).resume(request["ticket"]))

    def observe(self, request):
        for leader in self.view(request).observe(request["name"]):
            token, value = (leader.token, leader.value) if leader else (0, "")
            send(request, item={"token": token, "value": value})

    def guarded(self, request):
        import psycopg  # Only the contention run needs these.

        import holdfast.postgres

        with closing(psycopg.connect(request["database"])) as database, database.transaction():
            cursor = database.cursor()
            holdfast.postgres.guard(cursor, self.leases[request["lease"]])
            return {"value": cursor.execute(request["sql"]).fetchone()[0]}

    def close(self, request):
        release_all = request.get("release_all", False)
        self.client.close(release_all=release_all)
        if self.tasks:
            self.tasks.start(self.tasks.client.close(release_all=release_all)).result()


def follow_skips(file):
    """Add the time that the suite has skipped to the client's clock."""
    real_now = holdfast._clock.now

    def now():
        with open(file, "rb", buffering=0) as skipped:
            return real_now() + int(skipped.read(32)) / 1000

    holdfast._clock.now = now


if __name__ == "__main__":
    Adapter().run()
