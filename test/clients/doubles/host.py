"""Runs the Python test double, and offers its helpers in the protocol of an adapter."""

import json
import os
import sys
import threading
from pathlib import Path

import holdfast._clock
from holdfast.testing import FakeNode

skipped_ms = Path(os.environ["TEST_SKIPPED_MS_FILE"])
real_now = holdfast._clock.now
holdfast._clock.now = lambda: real_now() + int(skipped_ms.read_text()) / 1000

node = FakeNode()
leases = {}
writing = threading.Lock()


def perform(request):
    if request["op"] == "hold":
        seconds = request["ttl_ms"] / 1000
        leases[request["id"]] = node.hold(request["name"], ttl=seconds, wait=seconds)
        return {"token": leases[request["id"]].token}
    if request["op"] == "release":
        leases[request["lease"]].release()
    if request["op"] == "revoke":
        node.revoke(request["name"])
    return {"value": node.url}


def serve(request):
    try:
        message = {"result": perform(request)}
    except Exception as error:
        message = {"error": {"message": repr(error)}}
    with writing:
        print(json.dumps({"id": request["id"], **message}), flush=True)


for line in sys.stdin.buffer:
    threading.Thread(target=serve, args=(json.loads(line),), daemon=True).start()
