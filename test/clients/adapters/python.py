"""The conformance adapter of the Python client. Each request runs in a thread of its own."""

import asyncio
import json
import os
import sys
import threading
import time
from contextlib import closing
from pathlib import Path

import holdfast
import holdfast._clock
import holdfast.aio
import holdfast.postgres

DURATIONS = {
    "ttl_ms": "ttl",
    "wait_ms": "wait",
    "hold_ms_min": "min_hold",
    "hold_ms_max": "max_hold",
    "lock_delay_ms": "lock_delay",
}
writing = threading.Lock()


def send(request, **message):
    with writing:
        print(json.dumps({"id": request["id"], **message}), flush=True)


def options_of(request):
    options = {name: request[key] / 1000 for key, name in DURATIONS.items() if key in request}
    options |= {key: request.get(key) for key in ("metadata", "permits", "capacity")}
    return options | {"shared": request.get("mode") == "shared"}


class Adapter:
    def __init__(self):
        self.leases = {}
        self.aborts = {}

    def serve(self, request):
        try:
            send(request, result=getattr(self, request["op"])(request) or {})
        except holdfast.HoldfastError as error:
            send(request, error={"code": error.code, "message": str(error)})
        except asyncio.CancelledError:
            send(request, error={"code": "CANCELLED", "message": "the task was cancelled"})
        except Exception as error:
            send(request, error={"message": repr(error)})

    def hello(self, _):
        return {"protocol": "http"}

    def clock(self, _):
        return {"clock_ms": holdfast._clock.now() * 1000}

    def connect(self, request):
        options = {key: value for key, value in request.items() if key.endswith("_file")}
        options["timeout"] = request["deadline_ms"] / 1000
        self.client = holdfast.Client(request["endpoints"], **options)
        self.async_client = holdfast.aio.Client(request["endpoints"], **options)

    def keep(self, request, lease):
        self.leases[request["id"]] = lease
        return {"token": lease.token}

    def acquire(self, request):
        if request.get("abortable"):
            return self.keep(request, asyncio.run(self.acquire_in_task(request)))
        return self.keep(request, self.client.acquire(request["names"], **options_of(request)))

    async def acquire_in_task(self, request):
        self.aborts[request["id"]] = asyncio.current_task()
        return await self.async_client.acquire(request["names"], **options_of(request))

    def abort(self, request):
        task = self.aborts[request["target"]]
        task.get_loop().call_soon_threadsafe(task.cancel)

    def elect(self, request):
        lease = self.client.elect(request["name"], request["value"], **options_of(request))
        return self.keep(request, lease)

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

    def release(self, request):
        self.leases[request["lease"]].release()

    def get(self, request):
        lock = self.client.get(request["name"])
        return {"tokens": [holder.token for holder in lock.holders], "waiters": lock.waiters}

    def watch(self, request):
        for event in self.client.watch(request["name"], revision=request["revision"]):
            send(request, item={"type": event.type, "token": event.token})

    def observe(self, request):
        for leader in self.client.observe(request["name"]):
            token, value = (leader.token, leader.value) if leader else (0, "")
            send(request, item={"token": token, "value": value})

    def guarded(self, request):
        import psycopg  # Only the contention run needs it.

        with closing(psycopg.connect(request["database"])) as database, database.transaction():
            cursor = database.cursor()
            holdfast.postgres.guard(cursor, self.leases[request["lease"]])
            return {"value": cursor.execute(request["sql"]).fetchone()[0]}

    def close(self, _):
        self.client.close()


def follow_skips(file):
    """Add the time that the suite has skipped to the client's clock."""
    real_now = holdfast._clock.now
    holdfast._clock.now = lambda: real_now() + int(file.read_text()) / 1000


if __name__ == "__main__":
    if "TEST_SKIPPED_MS_FILE" in os.environ:
        follow_skips(Path(os.environ["TEST_SKIPPED_MS_FILE"]))
    adapter = Adapter()
    for line in sys.stdin.buffer:
        threading.Thread(target=adapter.serve, args=(json.loads(line),), daemon=True).start()
