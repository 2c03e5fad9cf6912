"""A scripted node, for what real nodes cannot be made to do. The conformance suite has the rest."""

import itertools
import json
import logging
import math
import os
import queue
import threading
import time
import unittest
import warnings
import weakref
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest import mock
from urllib.parse import quote, unquote

import holdfast
import holdfast.aio
import holdfast.testing
from holdfast import _clock

TTL_MS = 3_600_000
TIMES = {"cluster_time": 0, "expires_at": TTL_MS, "ttl_ms": TTL_MS}
FREE = {"name": "", "mode": None, "holder": None, "holders": [], "waiters": 0}
logging.getLogger("holdfast").addHandler(logging.NullHandler())


def refusal(code, **more):
    return {"error": {"code": code, "message": "scripted", "outcome": "none", **more}}


def wait_for(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, "the state was not reached"
        time.sleep(0.005)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def answer(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "{}")
        line = f"{self.command} {self.path}"
        node = self.server
        if line == "GET /readyz" and "/readyz" not in node.scripts and node.identity is dict:
            return self.send_error(404)
        node.requests.append(line)
        node.peers.add(self.client_address)
        node.last_body, node.last_token = body, self.headers["Authorization"]
        if "wait_ms" in body:
            node.acquires[body["request_id"]] = body | {"name": unquote(line.split("/")[3])}
            node.last_wait_ms = body["wait_ms"]
        script = next((each for word, each in list(node.scripts.items()) if word in line), dict)
        if (answer := script()) in (None, {}) and line.endswith("/watch"):
            return self.stream()
        answer = answer or node.usual(line, body)
        data = json.dumps(answer).encode()
        self.send_response(409 if "error" in answer else 202 if "queued" in answer else 200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        if node.closes_connections:
            self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(data)

    def stream(self):
        """Send the messages that a test puts into the queue, until it puts None."""
        self.close_connection = True
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        (messages := queue.Queue()).put(("progress", {"revision": 0}))
        self.server.streams.append(messages)
        for kind, data in iter(messages.get, None):
            self.wfile.write(f"event: {kind}\ndata: {json.dumps(data)}\n\n".encode())
            self.wfile.flush()

    def end_headers(self):
        for name, value in self.server.identity().items():
            self.send_header(f"Holdfast-{name}", str(value))
        super().end_headers()

    do_GET = do_POST = do_DELETE = answer

    def log_message(self, *arguments):
        pass


class FakeNode(ThreadingHTTPServer):
    request_queue_size = 256
    block_on_close = closes_connections = False
    identity = dict
    """This returns the node, the leader and the term for the headers of an answer."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.requests, self.scripts, self.numbers, self.peers = [], {}, {}, set()
        self.busy, self.acquires, self.streams = set(), {}, []
        self.cancelled, self.session_ttls = set(), []
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()
        self._counter = itertools.count(1)

    def handle_error(self, request, address):
        """Clients hang up on purpose."""

    def saw(self, word):
        return [line for line in list(self.requests) if word in line]

    def end_wait(self, name):
        """Grant the newest acquire of that name, on the streams only."""
        body = [each for each in list(self.acquires.values()) if each["name"] == name][-1]
        for messages in self.streams:
            messages.put(("result", self.grant(name, 1) | {"request_id": body["request_id"]}))

    def grant(self, name, token):
        terms = {"fencing": "required", "hold_ms_max": 0}
        return TIMES | terms | {"lease_id": quote(name), "fencing_token": token}

    def usual(self, line, body):
        if "/v1/shards" in line:
            return {"shards": [], "lock": {"shard": "main"}}
        if "request_id" in body:
            number = self.numbers.setdefault(body["request_id"], next(self._counter))
            if "/acquire" not in line:
                self.session_ttls.append(body["ttl_ms"])
                return TIMES | {"session_id": f"s{number}", "secret": "hidden"}
            if (name := unquote(line.split("/")[3])) in self.busy:
                return {"queued": True}
            lease = {"name": name, "names": [name], "mode": body.get("mode", "exclusive")}
            return self.grant(name, number) | lease | {"held": True, "replay": False}
        if "request_ids" in body:
            self.cancelled.update(body["request_ids"])
            return {"results": [{"cancelled": True}] * len(body["request_ids"])}
        if "/v1/requests/" in line:
            self.cancelled.add(line.split("/")[3].split("?")[0])
        flags = dict.fromkeys(("released", "closed", "cancelled", "fencing_token"), 1)
        return TIMES | flags | {"leases": [], "next_token": None} | FREE


class NodeTest(unittest.TestCase):
    """The client's clock runs on, and jumps when a test adds to `skipped`."""

    def setUp(self):
        self.note_own_threads()
        real_now, self.skipped = _clock.now, 0
        self.enterContext(mock.patch.object(_clock, "now", lambda: real_now() + self.skipped))
        for limit in (
            "transport.ATTEMPT_S",
            "cleanup.CLOSE_S",
            "waits.SILENCE_S",
            "cluster.PROBE_S",
            "http.VERSION_CHECK_S",
            "lanes.UNUSED_S",
            "monitor.LATE_S",
            "pings.PING_S",
        ):
            self.enterContext(mock.patch(f"holdfast._{limit}", 120))
        self.enterContext(mock.patch("holdfast._closing.STOP_S", 0))
        for least in ("transport.BATCH_CALLS_MIN", "waits.NEAR_S"):  # The node has no batches.
            self.enterContext(mock.patch(f"holdfast._{least}", math.inf))
        self.enterContext(warnings.catch_warnings(action="ignore", category=ResourceWarning))
        clean = {key: value for key, value in os.environ.items() if "HOLDFAST" not in key}
        self.enterContext(mock.patch.dict(os.environ, clean, clear=True))
        self.node = self.enterContext(FakeNode())
        self.addCleanup(self.node.shutdown)
        self.client = holdfast.Client(self.node.url, timeout=600)
        self.addCleanup(self.client.close, release_all=True)

    def note_own_threads(self):
        """The clients of earlier tests may still run, and start threads of their own."""
        self.own_threads = own = weakref.WeakSet([threading.current_thread()])
        create = threading.Thread.__init__

        def create_and_note(thread, *arguments, **options):
            create(thread, *arguments, **options)
            if threading.current_thread() in own:
                own.add(thread)

        self.enterContext(mock.patch.object(threading.Thread, "__init__", create_and_note))

    def wait_for_threads(self):
        own = self.own_threads
        wait_for(lambda: not any(e.name == "holdfast" and e in own for e in threading.enumerate()))

    def hold_back(self, word):
        """Leave matching requests unanswered until the returned event is set."""
        gate = threading.Event()
        self.addCleanup(gate.set)
        self.node.scripts[word] = lambda: gate.wait() and None
        return gate


class RivalTest(unittest.TestCase):
    """Its node keeps real locks, none of which expires during a test. A close does not wait."""

    def setUp(self):
        self.enterContext(mock.patch("holdfast._closing.STOP_S", 0))
        self.enterContext(mock.patch("holdfast._cleanup.CLOSE_S", 120))
        for ttl in ("SESSION_TTL_MS", "LEASE_TTL_MS"):
            self.enterContext(mock.patch(f"holdfast.testing._machine.{ttl}", TTL_MS))
        self.enterContext(warnings.catch_warnings(action="ignore", category=ResourceWarning))
        self.node = self.enterContext(holdfast.testing.FakeNode())
        self.client, self.rival = self.node.client(timeout=600), self.node.client(timeout=600)
        self.tasks = holdfast.aio.Client._over(self.client)

    def is_free(self, name="a"):
        return not self.rival.get(name).holders
