"""Checks the arguments of calls before anything is sent, and converts them for the HTTP API."""

import inspect
import math
import re
from collections.abc import Collection, Mapping
from datetime import timedelta
from typing import TypedDict
from urllib.parse import quote

from ._errors import BadRequest, Json

Duration = float | timedelta
"""Seconds, or a `timedelta`."""
Names = str | Collection[str]

DAY_S = 86_400


class _Default(float):
    """A default that can be told from the same number given by the caller."""


DEFAULT_WAIT = _Default(10)
ELECTION_WAIT = _Default(math.inf)
_CONTROL = re.compile("[\x00-\x1f\x7f-\x9f]")


class LockOptions(TypedDict, total=False):
    """The keyword arguments of an acquire. None selects the default.

    Times are seconds or a `timedelta`. A bad value raises `BadRequest`.
    - `ttl`: 1 s to 24 h, unless the cluster's settings differ. The default is the policy's or the
      cluster's. If `sessionTtlMsGreatest` is lower, the lease outlives a renewal only by that.
    - `metadata`: at most 1,024 bytes.
    - `shared`, `detachable`, `within_transaction`: false by default.
    - `capacity`, `permits`: 1 <= permits <= capacity <= 1,000,000. Not with `shared` or a set.
    - `min_hold`, `lock_delay`: at most 24 h, and 0 by default.
    - `max_hold`: 1 ms to about 49 days, and at least `min_hold`. By default there is no limit.
    - `owner`: 1 to 128 bytes. It is not inherited, and cannot be combined with `detachable`.
    """

    ttl: Duration | None
    """How long the lease outlives its last renewal. The cluster's default is 30 seconds."""
    metadata: str | None
    """Text that readers of the lock see."""
    shared: bool | None
    """Hold the lock together with other readers."""
    capacity: int | None
    """Use the lock as a semaphore with this many permits."""
    permits: int | None
    """How many permits of the semaphore to take. The default is 1."""
    min_hold: Duration | None
    """Keep the lock taken this long after the grant, even if it is released earlier."""
    max_hold: Duration | None
    """End the lease this long after the grant."""
    lock_delay: Duration | None
    """Keep the lock unavailable this long after the lease is lost."""
    owner: str | None
    """The sequential task that acquires, for deadlock detection."""
    detachable: bool | None
    """Let `lease.detach()` pass the lease to another process. It takes a session of its own."""
    within_transaction: bool | None
    """Allow the acquire inside Django's `atomic`, whose commit comes after the release."""


_KEYWORDS = ("wait", *LockOptions.__annotations__)
_DURATIONS = {
    "ttl": ("ttl_ms", 0.1, DAY_S),
    "min_hold": ("hold_ms_min", 0, DAY_S),
    "max_hold": ("hold_ms_max", 0.001, 4_294_967),
    "lock_delay": ("lock_delay_ms", 0, DAY_S),
}
_ELSEWHERE = {
    "reentrant": "lock and locked",
    "cancel_on_loss": "the blocks of holdfast.aio.Client",
    "skip_if_busy": "locked",
}


def check_keywords(given: Mapping[str, object], known: Collection[str]) -> None:
    for key in given.keys() - known:
        raise TypeError(f"unexpected keyword argument {key!r}; the options are {', '.join(known)}")


def seconds(what: str, value: object, least: float, most: float = math.inf) -> float:
    number = value.total_seconds() if isinstance(value, timedelta) else value
    if isinstance(number, int | float) and not isinstance(number, bool) and least <= number <= most:
        return number
    raise BadRequest(f"{what} is {value!r}; give a timedelta or seconds, from {least} to {most}")


def count(what: str, value: object, most: int) -> int:
    if isinstance(value, int) and not isinstance(value, bool) and 1 <= value <= most:
        return value
    raise BadRequest(f"{what} is {value!r}; give a whole number from 1 to {most}")


def flag(what: str, value: object, default: bool = False) -> bool:
    if value is None or isinstance(value, bool):
        return default if value is None else value
    raise BadRequest(f"{what} is {value!r}; give True or False")


def text(what: str, value: object, bytes_max: int = 1024) -> str:
    if not isinstance(value, str):
        raise BadRequest(f"{what} is of type {type(value).__name__}; give a str")
    try:
        size = len(value.encode())
    except UnicodeEncodeError:
        raise BadRequest(f"{what} has a lone surrogate, which UTF-8 cannot encode") from None
    if size > bytes_max:
        raise BadRequest(f"{what} has {size} bytes of UTF-8; give at most {bytes_max}")
    return value


def label(what: str, value: object, bytes_max: int = 512) -> str:
    checked = text(what, value, bytes_max)
    if not checked or _CONTROL.search(checked):
        raise BadRequest(f"{what} is {value!r}; it must not be empty or have control characters")
    return checked


def wait_of(given: Duration | None) -> tuple[float, bool]:
    """Return the seconds of a wait, and whether the caller has chosen them."""
    wait = math.inf if given is None else seconds("wait", given, 0)
    return wait, not isinstance(given, _Default)


def decorator_wait(wait: Duration | None, skips: bool, options: LockOptions) -> Duration | None:
    """Check a decorator's options early. A call that may be skipped waits only if told to."""
    acquire_body(("",), options)
    wait_of(wait)
    return 0 if flag("skip_if_busy", skips) and wait is DEFAULT_WAIT else wait


def plain_function(what: str, value: object) -> None:
    if not callable(value) or inspect.iscoroutinefunction(value):
        raise BadRequest(f"{what} must be a function that is called without await")


def segment(name: str) -> str:
    """Encode a lock's name for a path, where the bare names `.` and `..` would be directories."""
    return quote(label("name", name), safe="").replace(".", "%2E")


def names_of(given: Names) -> tuple[str, ...]:
    if isinstance(given, str | bytes) or not isinstance(given, Collection):
        return (label("name", given),)
    names = tuple(label("name", each) for each in given)
    if len(set(names)) < len(names):
        raise BadRequest(f"the set has {max(names, key=names.count)!r} more than once")
    if not 1 <= len(names) <= 64 or len("".join(names).encode()) > 30_000:
        raise BadRequest("a set needs 1 to 64 distinct names, of at most 30,000 bytes in all")
    return names


def prefixed(prefix: str, more: object) -> str:
    """Join two prefixes, either of which may be empty."""
    full = prefix + text("prefix", more, 512)
    if _CONTROL.search(full):
        raise BadRequest(f"prefix is {full!r}; it must not have control characters")
    return text("prefix", full, 512)


def election_options(value: str, options: LockOptions) -> LockOptions:
    if any(options.get(key) for key in ("shared", "capacity", "metadata")):
        raise BadRequest("an election is exclusive, and its value is its metadata")
    return {**options, "metadata": text("value", value)}


def acquire_body(names: tuple[str, ...], options: LockOptions) -> Json:
    body: Json = {"accepts_hold_max": True}
    if len(names) > 1:
        body["more_names"] = names[1:]
    if not options:
        return body
    if "wait" in options:
        raise TypeError("try_acquire never waits; use acquire")
    for key in options.keys() & _ELSEWHERE:
        raise TypeError(f"{key} is an option only of {_ELSEWHERE[key]}")
    check_keywords(options, _KEYWORDS)
    given = {key: value for key, value in options.items() if value is not None}
    for key, (field, least, most) in _DURATIONS.items():
        if key in given:
            body[field] = round(seconds(key, given[key], least, most) * 1000)
    if body.get("hold_ms_min", 0) > body.get("hold_ms_max", math.inf):
        raise BadRequest("min_hold must not be longer than max_hold")
    if "metadata" in given:
        body["metadata"] = text("metadata", given["metadata"])
    if "owner" in given:
        body["owner"] = label("owner", given["owner"], 128)
    if flag("detachable", given.get("detachable")) and "owner" in given:
        raise BadRequest("a detachable lease cannot have an owner")
    flag("within_transaction", given.get("within_transaction"))
    if flag("shared", given.get("shared")):
        body["mode"] = "shared"
    if "capacity" in given or "permits" in given:
        if "mode" in body or len(names) > 1:
            raise BadRequest("a semaphore cannot be shared or be part of a set")
        body["mode"] = "semaphore"
        body["capacity"] = count("capacity", given.get("capacity"), 1_000_000)
        body["permits"] = count("permits", given.get("permits", 1), body["capacity"])
    return body
