"""The rules of docs/reference/semantics.md for one node, in memory. All times are in ms.

The caller holds a mutex, and calls `settle` before and after each operation.
"""

import dataclasses
from dataclasses import dataclass
from typing import Literal

from .. import _clock
from .._errors import Json
from .._ids import new_id
from .._waits import WAIT_UNLIMITED_MS

FIRST_REVISION = 1_900_000_000_000_001
"""Tokens are as large as a cluster's, so that a column of 32 bits fails in tests."""
DAY_MS = 86_400_000
SESSION_TTL_MS = 30_000
LEASE_TTL_MS = 30_000
SHOWN_OPTIONS = ("permits", "capacity", "hold_ms_min", "hold_ms_max", "lock_delay_ms", "owner")


class Refusal(Exception):
    """An error response."""

    def __init__(self, code: str, message: str, **details: object) -> None:
        super().__init__(message)
        self.error: Json = {"code": code, "message": message, "outcome": "none", **details}


def in_range(body: Json, field: str, default: int, least: int = 1000, most: int = DAY_MS) -> int:
    """Read a duration, which must be within the range that a cluster has by default."""
    value: int = body.get(field, default)
    if not least <= value <= most:
        message = f"{field} is {value}; it must be from {least} to {most} (milliseconds)"
        raise Refusal("BAD_REQUEST", message, field=field, reason="out_of_range")
    return value


@dataclass(eq=False)
class Session:
    ttl_ms: int
    deadline: int
    secret: str = dataclasses.field(default_factory=new_id)
    is_closed: bool = False
    ended_waits: list["Claim"] = dataclasses.field(default_factory=list)
    """Its waits that were granted or have left their queue, in that order."""


@dataclass(eq=False)
class Claim:
    """One acquire, which is in turn a wait, a lease and a delay."""

    asked: Json
    names: list[str]
    session: Session
    ttl_ms: int
    deadline: int
    """The present state ends at this time."""
    metadata: str | None
    state: Literal["waiting", "held", "delayed", "ended"] = "waiting"
    metadata_order: int = 0
    place: int = 0
    token: int = 0
    since: int = 0
    cause: str = ""
    """Why the wait or the lease ended."""
    delay: str = ""
    grant: Json | None = None

    @property
    def mode(self) -> str:
        return str(self.asked.get("mode", "exclusive"))

    def option(self, field: str) -> int:
        return int(self.asked.get(field, 0))


class Machine:
    def __init__(self) -> None:
        self._began = _clock.now()
        self.now = 0
        self.claims: list[Claim] = []
        """The claims that have not ended, in the order of their arrival."""
        self.leases: dict[str, Claim] = {}
        self.events: list[Json] = []
        """The event with revision r is at index r - FIRST_REVISION."""
        self.leaders: list[Claim | None] = []
        """For each event, the oldest holder of its lock once the operation was complete."""

    @property
    def revision(self) -> int:
        """The revision of the newest event."""
        return FIRST_REVISION - 1 + len(self.events)

    def on(self, name: str, *states: str) -> list[Claim]:
        return [each for each in self.claims if name in each.names and each.state in states]

    def leader(self, name: str) -> Claim | None:
        return next(iter(self.on(name, "held")), None)

    def settle(self) -> None:
        """Read the clock, end what is due, and hand the locks over."""
        self.now = int((_clock.now() - self._began) * 1000)
        for claim in sorted(self.claims, key=lambda each: each.deadline):
            self._expire(claim)
        blocked: set[str] = set()
        for claim in [each for each in self.claims if each.state == "waiting"]:
            if blocked.isdisjoint(claim.names) and all(self._fits(claim, n) for n in claim.names):
                self._grant(claim)
                claim.session.ended_waits.append(claim)
            else:
                blocked.update(claim.names)
        self.leaders += [self.leader(each["name"]) for each in self.events[len(self.leaders) :]]

    def _expire(self, claim: Claim) -> None:
        session_end = claim.session.deadline
        if claim.state == "waiting" and self.now >= min(claim.deadline, session_end):
            self.leave(claim, "SESSION_EXPIRED" if session_end < claim.deadline else "WAIT_TIMEOUT")
        elif claim.state == "held" and self.now >= claim.deadline:
            is_at_limit = claim.deadline == claim.since + claim.option("hold_ms_max")
            cause = "max_hold" if is_at_limit else "expired"
            self.end(claim, "session_expired" if self.now >= session_end else cause, True)
        elif claim.state == "delayed" and self.now >= claim.deadline:
            self.end_delay(claim, "expired")

    def _fits(self, claim: Claim, name: str) -> bool:
        others = self.on(name, "held", "delayed")
        if claim.mode == "semaphore":
            taken = sum(each.option("permits") for each in (claim, *others))
            return all(taken <= each.option("capacity") for each in (claim, *others))
        return all(claim.mode == each.mode == "shared" for each in others)

    def acquire(self, name: str, asked: Json, session: Session) -> Claim:
        ttl_ms = in_range(asked, "ttl_ms", LEASE_TTL_MS)
        is_unlimited = asked.get("wait_ms") == WAIT_UNLIMITED_MS
        wait_ms = 2**48 if is_unlimited else in_range(asked, "wait_ms", 0, 0, 3_600_000)
        names = [name, *asked.get("more_names", ())]
        claim = Claim(asked, names, session, ttl_ms, self.now + wait_ms, asked.get("metadata"))
        for other in self.claims:
            common = [each for each in names if each in other.names]
            if common and (other.mode == "semaphore") != (claim.mode == "semaphore"):
                capacity = other.option("capacity")
                message = "The lock is in use with another mode."
                raise Refusal("MODE_MISMATCH", message, name=common[0], capacity=capacity)
        busy = [each for each in names if self.on(each, "waiting") or not self._fits(claim, each)]
        if busy and not wait_ms:
            holder = self.row(self.leader(busy[0]))
            raise Refusal("LOCK_BUSY", "The lock is taken.", name=busy[0], holder=holder)
        owners = (each.asked.get("owner") for each in self.claims if each.state != "delayed")
        if busy and "owner" in asked and asked["owner"] in owners:
            message = "the fake node detects no deadlocks, so an owner with a lock cannot wait"
            raise Refusal("BAD_REQUEST", message, field="owner")
        self.claims.append(claim)
        if busy:
            claim.place = self.revision + 1
            self._emit("queued", claim, None)
        else:
            self._grant(claim)
        return claim

    def _grant(self, claim: Claim) -> None:
        claim.since = self.now
        self._issue(claim)

    def move(self, claim: Claim, session: Session) -> None:
        """Give a lease to another session, under a new id and token."""
        self._remove(claim)
        claim.cause = "taken_over"
        moved = dataclasses.replace(claim, session=session, cause="", metadata_order=0)
        self.claims.append(moved)
        self._issue(moved)

    def _issue(self, claim: Claim) -> None:
        claim.state, claim.token = "held", self.revision + 1
        self.renew(claim)
        claim.grant = self.period(claim.deadline, claim.ttl_ms) | {
            "name": claim.names[0],
            "names": claim.names,
            "lease_id": new_id(),
            "fencing_token": claim.token,
            "mode": claim.mode,
            "hold_ms_max": claim.option("hold_ms_max"),
            "fencing": "required",
        }
        self.leases[claim.grant["lease_id"]] = claim
        self._emit("granted", claim, None)

    def renew(self, claim: Claim) -> None:
        claim.deadline = min(self.now + claim.ttl_ms, claim.session.deadline)
        if hold_ms_max := claim.option("hold_ms_max"):
            claim.deadline = min(claim.deadline, claim.since + hold_ms_max)

    def leave(self, claim: Claim, cause: str) -> None:
        claim.cause = cause
        claim.session.ended_waits.append(claim)
        self._remove(claim)
        self._emit("left", claim, cause)

    def end(self, claim: Claim, cause: str, unfinished: bool, unused: bool = False) -> None:
        """End a lease. A minimum hold or a lock delay may keep its locks taken."""
        claim.deadline, claim.delay = max(
            (0 if unused else claim.since + claim.option("hold_ms_min"), "hold_ms_min"),
            (self.now + claim.option("lock_delay_ms") if unfinished else 0, "lock_delay"),
        )
        claim.state, claim.cause = "delayed", cause
        if claim.deadline <= self.now:
            self._remove(claim)
        self._emit("ended", claim, cause)

    def end_delay(self, claim: Claim, cause: str) -> None:
        self._remove(claim)
        self._emit("delay_ended", claim, cause)

    def force(self, name: str) -> list[Claim]:
        """End all leases and delays of a lock, and return them."""
        claims = self.on(name, "held", "delayed")
        for claim in claims:
            if claim.state == "held":
                self.end(claim, "forced", unfinished=False, unused=True)
            else:
                self.end_delay(claim, "forced")
        return claims

    def _remove(self, claim: Claim) -> None:
        claim.state = "ended"
        self.claims.remove(claim)

    def _emit(self, kind: str, claim: Claim, cause: str | None) -> None:
        for name in claim.names:
            event = {
                "type": "share_ended" if kind == "ended" and self.leader(name) else kind,
                "revision": self.revision + 1,
                "name": name,
                "fencing_token": claim.token,
                "place": claim.place,
                "cause": cause,
                "cluster_time": self.now,
            }
            self.events.append(event)

    def period(self, deadline: int, ttl_ms: int) -> Json:
        return {"cluster_time": self.now, "expires_at": deadline, "ttl_ms": ttl_ms}

    def row(self, claim: Claim | None) -> Json | None:
        """Describe a lease as readers of its lock see it."""
        if claim is None:
            return None
        return {
            **{field: claim.asked[field] for field in SHOWN_OPTIONS if claim.asked.get(field)},
            "fencing_token": claim.token,
            "metadata": claim.metadata,
            "mode": claim.mode,
            "since": claim.since,
            "expires_at": claim.deadline,
            "expires_in_ms": claim.deadline - self.now,
        }

    def lock(self, name: str) -> Json:
        holders, taken = self.on(name, "held"), self.on(name, "held", "delayed")
        delay = max(self.on(name, "delayed"), key=lambda each: each.deadline, default=None)
        changes = (e for e in reversed(self.events) if e["name"] == name and e["fencing_token"])
        return {
            "name": name,
            "mode": taken[0].mode if taken else None,
            "holder": self.row(self.leader(name)),
            "holders": [self.row(each) for each in holders[:100]],
            "holder_count": len(holders),
            "permits_taken": sum(each.option("permits") for each in taken),
            "waiters": len(self.on(name, "waiting")),
            "last_revision": next((each["revision"] for each in changes), 0),
            "revision": self.revision,
            "cluster_time": self.now,
            **({"delay": delay.delay, "unavailable_until": delay.deadline} if delay else {}),
        }
