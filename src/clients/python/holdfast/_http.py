"""Sends one request to one node, over a pool of connections."""

import json
import socket
import ssl
from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import NamedTuple
from urllib.parse import urlencode

from . import _clock
from ._config import Config, Endpoint
from ._errors import HoldfastError, Json, TLSError, Unavailable, error_of
from ._scope import Scope

IDLE_CONNECTIONS_MAX = 128
IDLE_MAX_S = 30
"""A connection is not reused after this idle time, because a firewall may have dropped it."""
STREAM = "text/event-stream"


@dataclass
class Request:
    method: str
    path: str
    expects: str
    """The answer must have this JSON member. STREAM means that it must be an event stream."""
    body: Json | None = None
    query: Json = field(default_factory=dict)
    shard: str = "main"
    secret: str = field(default="", repr=False)
    wait_until: float = 0
    is_in_doubt: bool = False
    """True if an attempt was sent whose result is unknown."""


class Reply(NamedTuple):
    body: Json
    sent_at: float
    """The attempt that got this reply was sent at this local time."""
    response: HTTPResponse
    sock: socket.socket


class Connections:
    def __init__(self, config: Config) -> None:
        self._config = config
        self._idle: dict[Endpoint, list[tuple[HTTPConnection, object, float]]] = defaultdict(list)
        self._is_closed = False
        self._answered_at = 0.0

    def close(self) -> None:
        self._is_closed = True
        self.drop_idle()

    def drop_idle(self) -> None:
        """Close the idle connections. The fault of a silent connection may have hit them too."""
        for idle in list(self._idle.values()):
            with suppress(IndexError):
                while True:
                    idle.pop()[0].close()

    def send(
        self, scope: Scope, endpoint: Endpoint, request: Request, timeout: float, wait: float
    ) -> Reply:
        """Return a successful reply, or raise a `HoldfastError`. The caller closes a stream."""
        tls = self._config.tls.get() if endpoint.scheme == "https" else None
        connection = self._take(endpoint, tls, timeout)
        is_kept, began = False, _clock.now()
        try:
            if connection.sock is None:
                connection.connect()
            timeout += wait
            connection.sock.settimeout(timeout)
            with scope.using(connection.sock):
                reply = self._exchange(connection, endpoint, request)
            idle, self._answered_at = self._idle[endpoint], _clock.now()
            if request.expects == STREAM and not reply.body:
                is_kept = True
            elif connection.sock and len(idle) < IDLE_CONNECTIONS_MAX and not self._is_closed:
                is_kept = True
                idle.append((connection, tls, _clock.now()))
            if "error" in reply.body:
                raise error_of(reply.body["error"])
            return reply
        except HoldfastError:
            raise
        except (OSError, HTTPException, ValueError, LookupError, TypeError) as error:
            if is_from_signal(error, began, timeout):
                raise
            scope.check()
            if self._answered_at < began:
                self.drop_idle()
            raise _explain(error) from error
        finally:
            if not is_kept:
                connection.close()

    def _take(self, to: Endpoint, tls: ssl.SSLContext | None, timeout: float) -> HTTPConnection:
        with suppress(IndexError):
            while True:
                connection, its_tls, since = self._idle[to].pop()
                is_current = its_tls is tls and _clock.now() - since < IDLE_MAX_S
                if is_current and _is_quiet(connection.sock):
                    return connection
                connection.close()
        if tls:
            return HTTPSConnection(to.host, to.port, timeout=timeout, context=tls)
        return HTTPConnection(to.host, to.port, timeout=timeout)

    def _exchange(self, connection: HTTPConnection, endpoint: Endpoint, request: Request) -> Reply:
        headers = {"Content-Type": "application/json"}
        if token := self._config.token.get():
            headers["Authorization"] = f"Bearer {token}"
        if request.secret:
            headers["Holdfast-Session-Secret"] = request.secret
        query = f"?{urlencode(request.query)}" if request.query else ""
        data = (
            None if request.body is None else json.dumps(request.body, ensure_ascii=False).encode()
        )
        sock, was_in_doubt = connection.sock, request.is_in_doubt
        request.is_in_doubt = request.method != "GET"
        sent_at = _clock.now()
        connection.request(request.method, endpoint.prefix + request.path + query, data, headers)
        response = connection.getresponse()
        kind = response.getheader("Content-Type", "").partition(";")[0]
        if kind == request.expects:
            return Reply({}, sent_at, response, sock)
        with response:
            body = json.loads(response.read()) if kind == "application/json" else {}
        if not _answers(body, request):
            raise ValueError(f"the response with status {response.status} is not a node's answer")
        if "error" in body and body["error"]["outcome"] == "none":
            request.is_in_doubt = was_in_doubt
        return Reply(body, sent_at, response, sock)


def _answers(body: object, request: Request) -> bool:
    """Tell the answer from a proxy's page, and from a copy of the answer to another request."""
    if not isinstance(body, dict) or not isinstance(inner := body.get("error", body), dict):
        return False
    key = (request.body or {}).get("request_id")
    is_another = key is not None and inner.get("request_id", key) != key
    return not is_another and (request.expects if inner is body else "outcome") in inner


def _is_quiet(sock: socket.socket) -> bool:
    """Return False if an idle connection is readable, which means closed or out of step."""
    try:
        sock.settimeout(0)
        socket.socket.recv(sock, 1, socket.MSG_PEEK)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


def is_from_signal(error: Exception, began: float, timeout: float) -> bool:
    """Tell the TimeoutError of a caller's own time limit from that of a socket."""
    is_early = _clock.now() - began < timeout - 0.05
    return isinstance(error, TimeoutError) and error.errno is None and is_early


def _explain(error: Exception) -> Unavailable:
    if isinstance(error, ssl.SSLCertVerificationError):
        advice = "check the CA and the endpoint's host name"
        return TLSError(f"its TLS certificate is not trusted ({error.verify_message}); {advice}")
    if type(error) is ssl.SSLError and "EOF" not in str(error):
        return TLSError(f"TLS failed ({error}); check that this port serves https")
    if isinstance(error, HTTPException | ConnectionResetError):
        return Unavailable("the connection ended without an HTTP response; is this an HTTP port?")
    return Unavailable(str(error))
