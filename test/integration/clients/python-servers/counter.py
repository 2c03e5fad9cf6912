"""An application whose master process takes a lock before its workers are forked.

Each call of `increment` adds one to a counter in the working directory, under another lock.
"""

import os
import time
from pathlib import Path

from python import follow_skips

import holdfast

PREFIX = os.environ["LOCK_PREFIX"]
follow_skips(os.environ["TEST_SKIPPED_MS_FILE"])
client = holdfast.Client(os.environ["ENDPOINTS"], timeout=60)
master_lease = client.acquire(f"{PREFIX}master", ttl=600)
# uWSGI would copy the GIL in any state, so the client's new threads must have come to rest.
time.sleep(0.1)


def increment():
    with client.lock(f"{PREFIX}counter", ttl=600, wait=120):
        value = int(Path("counter").read_text()) + 1
        time.sleep(0.01)
        Path("counter").write_text(str(value))
    with open("writes", "a") as writes:
        writes.write(f"{value} {os.getpid()}\n")


def application(_, start_response):
    increment()
    start_response("200 OK", [("Content-Length", "0")])
    return []
