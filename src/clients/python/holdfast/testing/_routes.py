"""The part of the HTTP API that the clients use."""

import re
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import NamedTuple
from urllib.parse import unquote

from .._errors import Json
from .._ids import new_id
from . import _machine
from ._machine import FIRST_REVISION, SHOWN_OPTIONS, Claim, Machine, Refusal, Session, in_range

Message = tuple[str, Json]
PROGRESS_S = 2
ACQUIRE_FIELDS = {
    *("request_id", "session_id", "more_names", "mode", "metadata", "ttl_ms", "wait_ms"),
    *("accepts_hold_max", "answer_queued", *SHOWN_OPTIONS),
}


class Request(NamedTuple):
    target: str
    """The lock's name or the id in the path."""
    query: dict[str, str]
    body: Json


class Routes:
    def __init__(self) -> None:
        self._machine = Machine()
        self._changed = threading.Condition(threading.Lock())
        self._is_closed = False
        self._sessions: dict[str, Session] = {}
        self._opened: dict[str, Json] = {}
        self._results: dict[str, tuple[Json | None, Claim | Refusal]] = {}
        """By request id, an acquire and its result. A cancel that comes first stores None."""
        self._table: dict[str, Callable[[Request], Json | Iterator[Message]]] = {
            "GET /v1/shards": self._shards,
            "POST /v1/sessions": self._open,
            "POST /v1/sessions/*/renew": self._renew_session,
            "POST /v1/sessions/*/take-over": self._take_over,
            "GET /v1/sessions/*/leases": self._leases,
            "GET /v1/sessions/*/watch": self._follow_session,
            "DELETE /v1/sessions/*": self._close_session,
            "POST /v1/locks/*/acquire": self._acquire,
            "DELETE /v1/requests/*": self._cancel,
            "POST /v1/requests/*": self._cancel_many,
            "POST /v1/leases/*/renew": self._renew,
            "DELETE /v1/leases/*": self._release,
            "GET /v1/locks/*": lambda request: self._machine.lock(request.target),
            "GET /v1/locks/*/watch": partial(self._stream, False),
            "GET /v1/watch": partial(self._stream, False),
            "GET /v1/elections/*/observe": partial(self._stream, True),
        }

    @contextmanager
    def settled(self) -> Iterator[Machine]:
        """Run one operation on the machine, and wake the waits and streams that it concerns."""
        with self._changed:
            self._settle()
            try:
                yield self._machine
            finally:
                self._settle()

    def _settle(self) -> None:
        announced = len(self._machine.leaders)
        self._machine.settle()
        if len(self._machine.leaders) > announced:
            self._changed.notify_all()

    def close(self) -> None:
        with self._changed:
            self._is_closed = True
            self._changed.notify_all()

    def serve(
        self, method: str, path: str, query: dict[str, str], body: Json
    ) -> Json | Iterator[Message]:
        parts = re.fullmatch("(/v1/[^/]+/)([^/]+)(.*)", path)
        route = f"{parts[1]}*{parts[3]}" if parts else path
        if (handler := self._table.get(f"{method} {route}")) is None:
            is_known = any(each.endswith(f" {route}") for each in self._table)
            code = "METHOD_NOT_ALLOWED" if is_known else "NOT_FOUND"
            raise Refusal(code, f"the fake node does not implement {method} {path}")
        if query.get("shard", "main") != "main":
            raise Refusal("BAD_REQUEST", "the fake node has only the shard main", field="shard")
        with self.settled():
            return handler(Request(unquote(parts[2]) if parts else "", query, body))

    def _shards(self, request: Request) -> Json:
        return {"shards": [], "lock": {"name": request.query.get("name"), "shard": "main"}}

    def _session(self, session_id: str) -> Session:
        session = self._sessions.get(session_id)
        if session is None or session.is_closed or session.deadline <= self._machine.now:
            raise Refusal("SESSION_EXPIRED", "The session has ended or never existed.")
        return session

    def _open(self, request: Request) -> Json:
        if (key := request.body["request_id"]) not in self._opened:
            self._begin(key, in_range(request.body, "ttl_ms", _machine.SESSION_TTL_MS))
        return self._opened[key]

    def _begin(self, key: str, ttl_ms: int) -> Session:
        session_id = new_id()
        session = self._sessions[session_id] = Session(ttl_ms, self._machine.now + ttl_ms)
        ids = {"session_id": session_id, "secret": session.secret, "request_id": key}
        self._opened[key] = ids | self._machine.period(session.deadline, ttl_ms)
        return session

    def _take_over(self, request: Request) -> Json:
        machine = self._machine
        if (key := request.body["request_id"]) not in self._opened:
            old = self._session(request.target)
            if request.body["secret"] != old.secret:
                raise Refusal("FORBIDDEN", "the secret of the session is wrong")
            session, old.deadline = self._begin(key, old.ttl_ms), machine.now
            for claim in [each for each in machine.claims if each.session is old]:
                if claim.state == "held":
                    machine.move(claim, session)
        opened = self._opened[key]
        with suppress(Refusal):
            return self._leases(Request(opened["session_id"], {}, {})) | opened
        return opened | {"leases": [], "next_token": None}

    def _renew_session(self, request: Request) -> Json:
        machine, session = self._machine, self._session(request.target)
        session.ttl_ms = in_range(request.body, "ttl_ms", session.ttl_ms)
        session.deadline = max(session.deadline, machine.now + session.ttl_ms)
        for claim in machine.claims:
            if claim.session is session and claim.state == "held":
                machine.renew(claim)
        return machine.period(session.deadline, session.ttl_ms)

    def _leases(self, request: Request) -> Json:
        machine, session = self._machine, self._session(request.target)
        rows = [
            (each.grant or {}) | (machine.row(each) or {})
            for each in machine.claims
            if each.session is session and each.state == "held"
        ]
        return {"leases": rows, "next_token": None, "cluster_time": machine.now}

    def _close_session(self, request: Request) -> Json:
        machine, session = self._machine, self._sessions.get(request.target)
        if not (session and session.is_closed):
            self._session(request.target).is_closed = True
        own = [each for each in machine.claims if each.session is session]
        for claim in [each for each in own if each.state == "waiting"]:
            machine.leave(claim, "CANCELLED")
        for claim in [each for each in own if each.state == "held"]:
            machine.end(claim, "session_closed", "unfinished" in request.query)
        self._changed.notify_all()  # This ends the session's streams.
        return {"closed": True}

    def _acquire(self, request: Request) -> Json:
        for field in request.body.keys() - ACQUIRE_FIELDS:
            raise Refusal("BAD_REQUEST", f"the fake node does not implement {field}", field=field)
        key, asked = request.body["request_id"], request.body | {"name": request.target}
        answers_early = asked.pop("answer_queued", False)
        if not (is_replay := key in self._results):
            try:
                session = self._session(request.body["session_id"])
                self._results[key] = asked, self._machine.acquire(request.target, asked, session)
            except Refusal as refusal:
                self._results[key] = asked, refusal
            self._settle()
        first, result = self._results[key]
        if first not in (asked, None):
            raise Refusal("REQUEST_MISMATCH", "The request id was used for another request.")
        if isinstance(result, Refusal):
            raise Refusal(**result.error, request_id=key)
        if answers_early and result.state == "waiting":
            return {"queued": True, "place": result.place, "request_id": key}
        self._changed.wait_for(lambda: result.state != "waiting" or self._is_closed)
        if result.grant is None:
            raise _refusal_of(result)
        is_held = result.state == "held"
        return result.grant | {"request_id": key, "replay": is_replay, "held": is_held}

    def _follow_session(self, request: Request) -> Iterator[Message]:
        return self._results_of(self._session(request.target))

    def _results_of(self, session: Session) -> Iterator[Message]:
        """Yield the end of each wait of a session. The mutex is never held across a `yield`."""
        with self.settled() as machine:
            sent = len(session.ended_waits)

        def has_ended() -> bool:
            return session.is_closed or session.deadline <= machine.now or self._is_closed

        def has_news() -> bool:
            return len(session.ended_waits) > sent or has_ended()

        yield "progress", {}
        while not has_ended():
            with self._changed:
                self._changed.wait_for(has_news, PROGRESS_S)
                results = [("result", _result_of(each)) for each in session.ended_waits[sent:]]
            sent += len(results)
            yield from results or [("progress", {})]
        yield "error", {"error": Refusal("SESSION_EXPIRED", "The session has ended.").error}

    def _cancel_many(self, request: Request) -> Json:
        if request.target != "cancel":
            raise Refusal("METHOD_NOT_ALLOWED", "a single request is cancelled with DELETE")
        keys = request.body["request_ids"]
        return {"results": [self._cancel(Request(key, {}, {})) for key in keys]}

    def _cancel(self, request: Request) -> Json:
        cancelled = Refusal("CANCELLED", "The request was cancelled before it arrived.")
        _, result = self._results.setdefault(request.target, (None, cancelled))
        if isinstance(result, Refusal):
            code, grant = result.error["code"], None
        else:
            if result.state == "waiting":
                self._machine.leave(result, "CANCELLED")
            code, grant = "OK" if result.grant else result.cause, result.grant
        answer = {"request_id": request.target, "cancelled": code == "CANCELLED", "code": code}
        return answer | (grant or {})

    def _lease(self, lease_id: str) -> Claim:
        claim = self._machine.leases.get(lease_id)
        if claim is None or claim.state != "held":
            message = "The lease has ended or never existed."
            raise Refusal("STALE_LEASE", message, cause=claim and claim.cause)
        return claim

    def _renew(self, request: Request) -> Json:
        claim = self._lease(request.target)
        order = request.body.get("metadata_order", claim.metadata_order)
        if "metadata" in request.body and order >= claim.metadata_order:
            claim.metadata, claim.metadata_order = request.body["metadata"], order
        self._machine.renew(claim)
        return self._machine.period(claim.deadline, claim.ttl_ms) | {"fencing_token": claim.token}

    def _release(self, request: Request) -> Json:
        known, query = self._machine.leases.get(request.target), request.query
        if not (known and known.cause == "released"):
            claim = self._lease(request.target)
            self._machine.end(claim, "released", "unfinished" in query, "unused" in query)
        return {"released": True}

    def _stream(self, is_election: bool, request: Request) -> Iterator[Message]:
        """Yield the messages of a watch. The mutex is never held across a `yield`."""
        name, query = request.target, request.query

        def matches(each: str) -> bool:
            return each == name if name else each.startswith(query.get("prefix", ""))

        with self.settled() as machine:
            sent = max(int(query.get("revision", machine.revision + 1)), FIRST_REVISION) - 1
            pairs = zip(machine.events[: sent + 1 - FIRST_REVISION], machine.leaders, strict=False)
            leader = [None, *(leader for event, leader in pairs if event["name"] == name)][-1]
            messages: list[Message] = []
            if query.get("snapshot") == "true":
                names = sorted({n for each in machine.claims for n in each.names if matches(n)})
                locks = {"locks": list(map(machine.lock, names)), "revision": sent, "first": True}
                messages = [_leader_message(leader, sent) if is_election else ("snapshot", locks)]
        while not self._is_closed:
            yield from messages or [("progress", {"revision": sent})]
            messages = []
            with self._changed:
                if machine.revision <= sent and not self._is_closed:
                    self._changed.wait(PROGRESS_S)
                at = sent + 1 - FIRST_REVISION
                for event, after in zip(machine.events[at:], machine.leaders[at:], strict=True):
                    sent += 1
                    if matches(event["name"]) and not is_election:
                        messages.append((event["type"], event))
                    elif matches(event["name"]) and after is not leader:
                        messages.append(_leader_message(leader := after, sent))


def _refusal_of(wait: Claim) -> Refusal:
    message = f"The wait for {wait.names[0]!r} has ended."
    return Refusal(wait.cause or "SHUTTING_DOWN", message, request_id=wait.asked["request_id"])


def _result_of(wait: Claim) -> Json:
    result = wait.grant or {"error": _refusal_of(wait).error}
    return result | {"place": wait.place, "request_id": wait.asked["request_id"]}


def _leader_message(leader: Claim | None, revision: int) -> Message:
    row = leader and {"fencing_token": leader.token, "value": leader.metadata}
    return "leader" if leader else "no_leader", {"leader": row, "revision": revision}
