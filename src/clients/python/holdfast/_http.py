"""Sends one request to one node, over a pool of connections."""

import json
import math
import socket
import ssl
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from http.client import HTTPConnection, HTTPException, HTTPResponse
from typing import NamedTuple
from urllib.parse import urlencode

from . import _clock, _fast_http
from ._arguments import segment
from ._config import Endpoint
from ._connection import Connection, CutShort, is_from_signal
from ._deployment import (
    CLUSTER_HEADER,
    DETACHED,
    OTHER_CLUSTER,
    TOO_OLD,
    Deployment,
    OtherCluster,
    TooOld,
    clusters_of,
)
from ._errors import HoldfastError, Json, TLSError, Unavailable, error_of
from ._lanes import Kind
from ._mutex import exclusive
from ._names import Address, Names
from ._peers import NO_NODE, Attempt, Peer, Peers
from ._scope import Scope
from ._sockets import is_quiet, shut_down
from ._sources import Sources
from ._threads import listening

IDLE_MAX_S = 30
"""A connection is not reused after this idle time, because a firewall may have dropped it."""
STREAM = "text/event-stream"
QUEUED = 202
RESEND_WAIT_S = 5
"""A wait without a stream is resent this often. It keeps its place in the queue."""
VERSION_CHECK_S = 1
_JSON = json.JSONEncoder(ensure_ascii=False)


ANY_SHARD = ""
"""Every node answers such a request itself. It has its own route and lanes."""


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
    lane: Kind | None = "ordinary"
    """A renewal or a stream takes no lane, so it never waits for one."""
    before_send: Callable[[], object] | None = None
    """This runs once, after the wait for the first lane."""
    start_by: float = math.inf
    """A request that has had no lane by this time fails with `WaitTimeout`."""
    may_linger: bool = False
    """True if it waits for a call to share a batch with. See `LINGER_S`."""
    within: Callable[[], str] | None = None
    """This finds a lock under which the caller works, which gets an acquire through a pause."""
    began: float = 0
    """The request was first tried at this time."""
    wait_until: float = 0
    blocks: bool = False
    """True if the node answers only when the wait ends."""
    is_in_doubt: bool = False
    """True if an attempt was sent whose result is unknown."""
    is_check: bool = False
    """True if it asks a node for its cluster, so that it may go to any node."""
    attempt: Attempt | None = None
    """The newest attempt. Without one, only the timeout ends a wait for a node."""
    subject: str = ""
    """The lock of an acquire, or the lease of a release. It takes the place of `{}` in the path.
    Only such requests are batched."""
    encode: Callable[[], bytes] | None = None
    """This gives the body of a batch."""
    token: str | None = field(default=None, repr=False)
    """The token, if the caller has asked for it already."""
    status: int = 0
    """The HTTP status of the newest answer."""


def check_request(attempt: Attempt | None = None) -> Request:
    return Request("GET", "/v1/shards", "shards", is_check=True, attempt=attempt)


class Reply(NamedTuple):
    body: Json
    sent_at: float
    """The attempt that got this reply was sent at this local time."""
    endpoint: Endpoint
    headers: Mapping[str, str]
    """The names are in lower case."""
    stream: HTTPResponse | None
    sock: socket.socket


class _Idle(NamedTuple):
    endpoint: Endpoint
    tls: ssl.SSLContext | None
    since: float
    connection: Connection


class Connections:
    def __init__(
        self,
        sources: Sources,
        names: Names,
        deployment: Deployment,
        peers: Peers,
        size: Callable[[], int],
    ) -> None:
        """Idle connections are closed while the pool has more than `size` in all."""
        self._sources, self._names, self._size = sources, names, size
        self._deployment, self._peers = deployment, peers
        self._busy: set[HTTPConnection] = set()
        self._idle: list[_Idle] = []
        self.lock = threading.RLock()
        self._answered_at = 0.0

    def close(self) -> None:
        self._size = lambda: 0
        self.drop_idle()

    @exclusive
    def drop_idle(self, keep: int = 0) -> None:
        """Close the idle connections. The fault of a silent connection may have hit them too."""
        while self._idle and len(self._idle) > keep:
            self._idle.pop(0).connection.close()

    @exclusive
    def drop_idle_at(self, endpoints: set[Endpoint]) -> None:
        for each in [each for each in self._idle if each.endpoint in endpoints]:
            if each in self._idle:  # A signal handler may have taken it.
                self._idle.remove(each)
                each.connection.close()

    def adopt(self, endpoint: Endpoint, connection: Connection) -> None:
        """Add an idle connection. Its first call checks it."""
        self._idle.append(_Idle(endpoint, connection.tls, _clock.now(), connection))
        self._trim()

    def send(self, scope: Scope, endpoint: Endpoint, request: Request, timeout: float) -> Reply:
        """Return a successful reply, or raise a `HoldfastError`. The caller closes a stream."""
        scope.check()
        tls = self._sources.tls.get(scope.is_background) if endpoint.scheme == "https" else None
        token = request.token or self._sources.token.get(scope.is_background)
        connection = self._take(endpoint, tls) or Connection(endpoint.host, endpoint.port)
        name, attempt = self._names.of(endpoint), request.attempt
        is_kept, began, limit = False, _clock.now(), timeout
        try:
            self._busy.add(connection)
            can_check = bool(self._deployment.ids)
            connect = partial(self._connect, scope, connection, endpoint, attempt, tls, timeout)
            if connection.sock is None:
                self._trim()
                connect()
            if can_check and not connection.is_checked and not request.is_check:
                connection.sock.settimeout(timeout)
                self._check_node(scope, connection, endpoint, token, attempt, connect)
            limit += blocking_time(request, began)
            connection.sock.settimeout(limit)
            reply = self._ask(scope, connection, endpoint, request, token)
            self._peers.forget(attempt)
            self._answered_at = self._deployment.answered_at = _clock.now()
            name.note(connection.address, False)
            if request.expects == STREAM and not reply.body:
                is_kept = True
            elif connection.sock and not scope.is_cancelled and not (attempt and attempt.moves_to):
                is_kept = True
                self._busy.discard(connection)
                self._idle.append(_Idle(endpoint, tls, _clock.now(), connection))
                self._trim()
            if "error" in reply.body:
                raise error_of(reply.body["error"])
            return reply
        except HoldfastError:
            raise
        except (OSError, HTTPException, ValueError, LookupError, TypeError) as error:
            if is_from_signal(error, began, limit):
                raise
            scope.check()
            if attempt and attempt.moves_to:
                raise Unavailable("it timed out while another node answered") from error
            if self._answered_at < began:
                self.drop_idle()
            if connection.is_in_question or not blocking_time(request, began):
                name.note(connection.address, True)
            fault = _explain(error)
            if connection.is_in_question:
                # A TLSError would end the retries, but the certificate may be a stranger's.
                fault = name.explain(Unavailable(str(fault)))
            raise fault from error
        finally:
            if not is_kept or request.expects == STREAM:
                self._busy.discard(connection)
            if not is_kept:
                connection.close()
                self._peers.forget(attempt)

    def _connect(
        self,
        scope: Scope,
        connection: Connection,
        to: Endpoint,
        attempt: Attempt | None,
        tls: ssl.SSLContext | None,
        timeout: float,
    ) -> None:
        def on_wait(address: Address, sock: socket.socket) -> None:
            self._expect(attempt, self._peers.target(to, address).peer(NO_NODE), sock, False)

        name = self._names.of(to)
        addresses, is_confirmed = name.addresses(scope, timeout, bool(self._deployment.ids))
        connection.is_in_question = not is_confirmed
        connection.open(scope, name, addresses, tls, timeout, on_wait)

    def _expect(
        self, attempt: Attempt | None, peer: Peer, sock: socket.socket, is_idle: bool
    ) -> None:
        if attempt and attempt.moves_to:
            raise CutShort
        if attempt:
            self._peers.expect(attempt, peer, sock, is_idle)

    def _ask(
        self, scope: Scope, connection: Connection, to: Endpoint, request: Request, token: str
    ) -> Reply:
        """Exchange a request for a reply, and note what that shows about the node's cluster."""
        sock, deployment = connection.sock, self._deployment
        clusters = "" if request.is_check else ",".join(deployment.ids)
        peer = connection.peer or self._peers.target(to, connection.address).peer(NO_NODE)
        self._expect(request.attempt, peer, sock, request.blocks)
        with listening(lambda: shut_down(sock), scope.signals):
            scope.check()
            reply = exchange(connection, to, request, token, clusters)
        error = reply.body.get("error")
        if error and error.get("field") == CLUSTER_HEADER:
            raise ValueError(OTHER_CLUSTER)
        if clusters and CLUSTER_HEADER in reply.headers:
            deployment.learn(reply.headers[CLUSTER_HEADER].split(","))
        if request.is_check:
            is_ours = not error and (not deployment.ids or deployment.is_ours(reply.body))
            lacks_shards = error and error.get("code") == "NOT_FOUND"  # As version 0.1.0 does.
            may_be_old = "holdfast-term" not in reply.headers and not peer.target.hides_term
            if (is_ours or lacks_shards) and may_be_old and self._is_too_old(scope, connection, to):
                raise ValueError(TOO_OLD)
            connection.is_checked = is_ours
            if is_ours and deployment.ids and reply.body.get("attached"):
                deployment.learn(clusters_of(reply.body))
            if is_ours:
                connection.peer = self._peers.identify(peer.target, reply.headers, reply.body)
        if connection.peer:
            connection.peer.on_answer(reply.headers, reply.sent_at)
        return reply

    def _is_too_old(self, scope: Scope, checked: Connection, to: Endpoint) -> bool:
        """Ask /readyz for the term, because a proxy may have removed its header.

        A proxy may hide that path too. So only a node's own answer counts, and the request has a
        connection of its own.
        """
        assert checked.address is not None
        other, began = Connection(to.host, to.port), _clock.now()
        try:
            other.open(scope, self._names.of(to), [checked.address], checked.tls, VERSION_CHECK_S)
            with listening(partial(shut_down, other.sock), scope.signals):
                scope.check()
                found = exchange(other, to, Request("GET", "/readyz", "leader_id"), "", "").body
            # A node that is starting names neither a leader nor a term.
            return bool(found.get("leader_id")) and "term" not in found
        except (OSError, HTTPException, ValueError) as error:
            if is_from_signal(error, began, VERSION_CHECK_S):
                raise
            scope.check()
            return False
        finally:
            other.close()

    def _check_node(
        self,
        scope: Scope,
        connection: Connection,
        to: Endpoint,
        token: str,
        attempt: Attempt | None,
        connect: Callable[[], None],
    ) -> None:
        """Raise unless this connection leads to the client's deployment."""
        found = self._ask(scope, connection, to, check_request(attempt), token).body
        error = found.get("error")
        if error and connection.is_in_question:
            raise ValueError(f"it does not name its cluster: {error_of(error)}")
        if error:
            raise error_of(error)
        if not connection.is_checked:
            raise ValueError(DETACHED if self._deployment.may_rejoin(found) else OTHER_CLUSTER)
        if connection.sock is None:
            # A proxy may close each connection after one answer. The call's header still holds.
            connect()
            if connection.is_in_question:
                raise ValueError("it closed the connection after naming its cluster")
        connection.is_in_question = False

    def _trim(self) -> None:
        self.drop_idle(self._size() - len(self._busy))

    def _take(self, to: Endpoint, tls: ssl.SSLContext | None) -> Connection | None:
        while idle := self._newest(to):
            is_current = idle.tls is tls and _clock.now() - idle.since < IDLE_MAX_S
            if is_current and is_quiet(idle.connection.sock):
                return idle.connection
            idle.connection.close()
        return None

    @exclusive
    def _newest(self, to: Endpoint) -> _Idle | None:
        for at in reversed(range(len(self._idle))):
            if self._idle[at].endpoint == to:
                return self._idle.pop(at)
        return None


def blocking_time(request: Request, now: float) -> float:
    """Return how long an attempt may stay unanswered because it waits for a lock."""
    return min(RESEND_WAIT_S, max(0, request.wait_until - now)) if request.blocks else 0


def exchange(
    connection: HTTPConnection, endpoint: Endpoint, request: Request, token: str, clusters: str
) -> Reply:
    headers = {"Content-Type": _fast_http.JSON}
    if token:
        headers["Authorization"] = f"Bearer {token}"
    if clusters:
        headers[CLUSTER_HEADER] = clusters
    if request.secret:
        headers["Holdfast-Session-Secret"] = request.secret
    query = f"?{urlencode(request.query)}" if request.query else ""
    path = request.path.format(segment(request.subject)) if request.subject else request.path
    target = endpoint.prefix + path + query
    data = request.encode() if request.encode else None
    if request.body is not None:
        data = encode_json(request.body)
    sock, was_in_doubt = connection.sock, request.is_in_doubt
    all_headers = {"Host": _host_of(endpoint), **headers}
    fast = _fast_http.encode(request.method, target, all_headers, data or b"")
    request.is_in_doubt = request.method != "GET"
    sent_at = _clock.now()
    if fast:
        sock.sendall(fast)
    else:
        connection.request(request.method, target, data, headers)
    seconds = sock.gettimeout() or math.inf
    if request.expects == STREAM:
        answer = _fast_http.receive_stream(sock, seconds, STREAM)
    else:
        answer = _fast_http.receive(sock, seconds)
    if isinstance(answer, HTTPResponse):
        return Reply({}, sent_at, endpoint, _fast_http.headers_of(answer), answer, sock)
    request.status = answer.status
    # After its own request, `http.client` would refuse another one.
    if answer.ends_connection or not fast:
        connection.close()
    try:
        body = json.loads(answer.data or "{}")
    except RecursionError:
        body = None
    if not answers(body, request, "queued" if answer.status == QUEUED else request.expects):
        raise ValueError(f"the response with status {answer.status} is not a node's answer")
    if "error" in body and body["error"]["outcome"] == "none":
        request.is_in_doubt = was_in_doubt
    return Reply(body, sent_at, endpoint, answer.headers, None, sock)


def encode_json(value: Json | str) -> bytes:
    return _JSON.encode(value).encode()


def _host_of(endpoint: Endpoint) -> str:
    """Return the Host header, which has neither a default port nor the zone of an address."""
    host = f"[{endpoint.host.partition('%')[0]}]" if ":" in endpoint.host else endpoint.host
    is_default = endpoint.port == (443 if endpoint.scheme == "https" else 80)
    return host if is_default else f"{host}:{endpoint.port}"


def answers(body: object, request: Request, expects: str) -> bool:
    """Tell the answer from a proxy's page, and from a copy of the answer to another request."""
    if not isinstance(body, dict) or not isinstance(inner := body.get("error", body), dict):
        return False
    key = (request.body or {}).get("request_id")
    is_another = key is not None and inner.get("request_id", key) != key
    return not is_another and (expects if inner is body else "outcome") in inner


def _explain(error: Exception) -> Unavailable:
    if error.args == (OTHER_CLUSTER,):
        return OtherCluster(OTHER_CLUSTER)
    if error.args == (TOO_OLD,):
        return TooOld(TOO_OLD)
    if isinstance(error, ssl.SSLCertVerificationError):
        advice = "check the CA and the endpoint's host name"
        return TLSError(f"its TLS certificate is not trusted ({error.verify_message}); {advice}")
    if type(error) is ssl.SSLError and "EOF" not in str(error) and "timed out" not in str(error):
        return TLSError(f"TLS failed ({error}); check that this port serves https")
    if isinstance(error, HTTPException | ConnectionResetError):
        return Unavailable("the connection ended without an HTTP response; is this an HTTP port?")
    return Unavailable(str(error))
