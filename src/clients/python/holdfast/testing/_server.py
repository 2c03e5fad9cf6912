"""Serves the routes on a free loopback port, with a thread for each connection."""

import json
import socket
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer
from typing import Any
from urllib.parse import parse_qsl

from .._errors import Json
from ._machine import Refusal
from ._routes import Routes

TICK_S = 0.01
"""The node looks for expired leases, waits and delays this often."""
STATUSES = {
    "BAD_REQUEST": 400,
    "FORBIDDEN": 403,
    "NOT_FOUND": 404,
    "METHOD_NOT_ALLOWED": 405,
    "WAIT_TIMEOUT": 408,
    "STALE_LEASE": 410,
    "SESSION_EXPIRED": 410,
    "SHUTTING_DOWN": 503,
}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Server"

    def respond(self) -> None:
        path, _, query = self.path.partition("?")
        data = self.rfile.read(int(self.headers["Content-Length"] or 0))
        try:
            body = {k: v for k, v in dict(json.loads(data or "{}")).items() if v is not None}
            answer = self.server.routes.serve(self.command, path, dict(parse_qsl(query)), body)
        except Refusal as refusal:
            return self._send(STATUSES.get(refusal.error["code"], 409), {"error": refusal.error})
        except (KeyError, TypeError, ValueError) as error:
            message = f"the fake node takes only requests as the clients send them: {error!r}"
            return self._send(400, {"error": Refusal("BAD_REQUEST", message).error})
        if isinstance(answer, dict):
            return self._send(202 if "queued" in answer else 200, answer)
        self._begin(200, {"Content-Type": "text/event-stream", "Connection": "close"})
        for kind, content in answer:
            self.wfile.write(f"event: {kind}\ndata: {json.dumps(content)}\n\n".encode())

    do_GET = do_POST = do_DELETE = respond

    def _send(self, status: int, answer: Json) -> None:
        data = json.dumps(answer).encode()
        self._begin(status, {"Content-Type": "application/json", "Content-Length": str(len(data))})
        self.wfile.write(data)

    def _begin(self, status: int, headers: dict[str, str]) -> None:
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()


class Server(TCPServer):
    request_queue_size = 1024

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.routes = Routes()
        self._connections: dict[threading.Thread, socket.socket] = {}
        self._accepting = threading.Thread(target=self.serve_forever, args=(TICK_S,), daemon=True)
        self._accepting.start()

    def service_actions(self) -> None:
        with self.routes.settled():
            self._connections = {t: s for t, s in self._connections.items() if t.is_alive()}

    def process_request(self, request: Any, client_address: Any) -> None:
        def serve() -> None:
            with request, suppress(OSError):  # The client may leave at any time.
                self.finish_request(request, client_address)

        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        self._connections[thread] = request

    def close(self) -> None:
        """End all connections, and wait for their threads."""
        self.shutdown()
        self._accepting.join()
        self.server_close()
        self.routes.close()
        for thread, connection in self._connections.items():
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
            thread.join()
