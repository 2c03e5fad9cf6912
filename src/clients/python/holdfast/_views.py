"""The results of reads and watches. `details` has all members of the HTTP API's object."""

from dataclasses import dataclass, field

from ._errors import Json


@dataclass(frozen=True)
class Holder:
    """A lease as readers of the lock see it. `expires_in` is in seconds."""

    token: int
    metadata: str | None
    expires_in: float
    """The lease had this many seconds left at the time of the read."""


@dataclass(frozen=True)
class LockState:
    """A lock at the time of a read. `mode` is None if it is free. `details` has the whole row."""

    name: str
    mode: str | None
    holders: tuple[Holder, ...]
    """The oldest holders come first. There are at most 100, and one in the snapshot of a prefix."""
    waiters: int
    details: Json = field(repr=False, compare=False)

    @property
    def holder(self) -> Holder | None:
        """The oldest holder, or None."""
        return self.holders[0] if self.holders else None


@dataclass(frozen=True)
class Event:
    """A change such as "granted" or "ended", or a part of a "snapshot", which has `locks`."""

    type: str
    revision: int
    name: str
    token: int
    cause: str | None
    locks: tuple[LockState, ...]
    first: bool
    """True for the first part of a snapshot. Discard what you knew before."""
    details: Json = field(repr=False, compare=False)


@dataclass(frozen=True)
class Leader:
    """The winner of an election."""

    token: int
    value: str | None


def is_inside(prefix: str, name: str) -> bool:
    """The lock whose name is the prefix itself has no relative name, and so is outside."""
    return not prefix or (name.startswith(prefix) and name != prefix)


def relative(prefix: str, name: str) -> str:
    return name.removeprefix(prefix) if is_inside(prefix, name) else name


def lock_of(data: Json, prefix: str = "") -> LockState:
    rows = data.get("holders") or filter(None, [data["holder"]])
    holders = (Holder(r["fencing_token"], r["metadata"], r["expires_in_ms"] / 1000) for r in rows)
    name = relative(prefix, data["name"])
    return LockState(name, data["mode"], tuple(holders), data["waiters"], data)


def event_of(prefix: str, kind: str, data: Json) -> Event:
    name, token, cause = data.get("name", ""), data.get("fencing_token", 0), data.get("cause")
    inside = [each for each in data.get("locks", ()) if is_inside(prefix, each["name"])]
    if "locks" in data:
        data = data | {"locks": inside}
    name, locks = relative(prefix, name), tuple(lock_of(each, prefix) for each in inside)
    return Event(kind, data["revision"], name, token, cause, locks, data.get("first", False), data)


def leader_of(_kind: str, data: Json) -> Leader | None:
    leader = data["leader"]
    return Leader(leader["fencing_token"], leader["value"]) if leader else None
