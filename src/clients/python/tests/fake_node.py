"""A scripted node, for what real nodes cannot be made to do. The conformance suite has the rest."""

import itertools
import json
import os
import threading
import time
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest import mock

import holdfast
from holdfast import _clock

TTL_MS = 3_600_000
TIMES = {"cluster_time": 0, "expires_at": TTL_MS, "ttl_ms": TTL_MS}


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
        node.requests.append(line)
        node.peers.add(self.client_address)
        node.last_body = body
        script = next((each for word, each in list(node.scripts.items()) if word in line), dict)
        answer = script() or node.usual(line, body)
        data = json.dumps(answer).encode()
        self.send_response(409 if "error" in answer else 200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_POST = do_DELETE = answer

    def log_message(self, *arguments):
        pass


class FakeNode(ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.requests, self.scripts, self.numbers, self.peers = [], {}, {}, set()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()
        self._counter = itertools.count(1)

    def handle_error(self, request, address):
        """Clients hang up on purpose."""

    def saw(self, word):
        return [line for line in list(self.requests) if word in line]

    def usual(self, line, body):
        if "/v1/shards" in line:
            return {"shards": [], "lock": {"shard": "main"}}
        if "request_id" in body:
            number = self.numbers.setdefault(body["request_id"], next(self._counter))
            if "/acquire" not in line:
                return TIMES | {"session_id": f"s{number}", "secret": "hidden"}
            name = line.split("/")[3]
            lease = {"name": name, "names": [name], "lease_id": name, "fencing_token": number}
            terms = {"mode": "exclusive", "fencing": "required", "hold_ms_max": 0}
            return TIMES | lease | terms | {"held": True, "replay": False}
        flags = dict.fromkeys(("released", "closed", "cancelled", "fencing_token"), 1)
        return TIMES | flags | {"leases": [], "next_token": None}


class NodeTest(unittest.TestCase):
    """The client's clock runs on, and jumps when a test adds to `skipped`."""

    def setUp(self):
        real_now, self.skipped = _clock.now, 0
        self.enterContext(mock.patch.object(_clock, "now", lambda: real_now() + self.skipped))
        self.enterContext(mock.patch("holdfast._transport.ATTEMPT_S", 120))
        self.enterContext(mock.patch("holdfast._cleanup.CLOSE_S", 120))
        clean = {key: value for key, value in os.environ.items() if "HOLDFAST" not in key}
        self.enterContext(mock.patch.dict(os.environ, clean, clear=True))
        self.node = self.enterContext(FakeNode())
        self.addCleanup(self.node.shutdown)
        self.client = self.enterContext(holdfast.Client(self.node.url, timeout=600))

    def hold_back(self, word):
        """Leave matching requests unanswered until the returned event is set."""
        gate = threading.Event()
        self.addCleanup(gate.set)
        self.node.scripts[word] = lambda: gate.wait() and None
        return gate
