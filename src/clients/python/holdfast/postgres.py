"""Checks a lease's fencing token in your own PostgreSQL transaction.

It works with psycopg 2 and 3, asyncpg, pg8000 and SQLAlchemy, and needs none of them. Install the
guard once with `holdfast guard migrate --postgres URL`.
"""

import importlib
import inspect
import math
from collections.abc import Awaitable, Iterator
from contextlib import contextmanager
from typing import Any, Protocol

from ._arguments import Duration, seconds
from ._errors import BadRequest, StaleToken
from ._lease import BaseLease

__all__ = ["guard", "guard_async"]

_SQLALCHEMY = ("sqlalchemy.engine.", "sqlalchemy.orm.", "sqlalchemy.ext.asyncio.")
_USE_ASYNC = "the cursor or connection is asynchronous; use `await guard_async(...)`"
_USE_BLOCKING = "the cursor or connection is not asynchronous; use `guard(...)`"
_NO_TRANSACTION = "the guard needs a transaction, but none has begun or autocommit is on"
_IDLE = "idle_in_transaction_session_timeout"
_DEFAULT_IDLE = (
    f"CASE WHEN current_setting('{_IDLE}')::interval BETWEEN '1 ms' AND '10 s'"
    f" THEN current_setting('{_IDLE}') ELSE '10s' END"
)
_LIMIT_S_MAX = 2_000_000
"""PostgreSQL counts milliseconds in 31 bits."""
_RESTORE = "set_config('lock_timeout', current_setting('holdfast.lock_timeout'), true)"


class Cursor(Protocol):
    def execute(self, query: Any, parameters: Any, /) -> object: ...


class AsyncCursor(Protocol):
    def execute(self, query: Any, parameters: Any, /) -> Awaitable[object]: ...


def guard(
    cursor: Cursor,
    lease: BaseLease,
    name: str | None = None,
    *,
    wait: Duration | None = None,
    idle_timeout: Duration | None = None,
) -> None:
    """Raise `StaleToken`, and abort the transaction, if a later holder has used the database.

    `cursor` is a cursor of psycopg, or SQLAlchemy's `Session` or `Connection`. Call this first in
    the transaction. Later holders then wait until that ends. For a set, it checks all locks unless
    you give one `name`, which is a full name or else one relative to the lease's namespace.

    It waits for an earlier holder's transaction for `wait`, and then raises the driver's error for
    SQLSTATE 55P03. The default is your `lock_timeout`, or 20 s if you have none. PostgreSQL ends
    this transaction once it is idle for `idle_timeout`, so that a paused process cannot block the
    next holder. The default is 10 s, or your own limit on idle transactions if that is shorter.
    """
    limits = _limits(wait, idle_timeout)
    with _translated_errors(lease):
        if _is_from(cursor, *_SQLALCHEMY):
            return _guard_sqlalchemy(cursor, lease, name, limits)
        if _is_from(cursor, "asyncpg."):
            raise BadRequest(_USE_ASYNC)
        for query, parameters in _statements(cursor, lease, name, limits, "%s, %s, %s"):
            if inspect.isawaitable(result := cursor.execute(query, parameters)):
                if inspect.iscoroutine(result):
                    result.close()
                raise BadRequest(_USE_ASYNC)


async def guard_async(
    cursor: AsyncCursor,
    lease: BaseLease,
    name: str | None = None,
    *,
    wait: Duration | None = None,
    idle_timeout: Duration | None = None,
) -> None:
    """Do the same as `guard`, with asyncio.

    `cursor` is an asynchronous cursor of psycopg, a connection of asyncpg, or SQLAlchemy's
    `AsyncSession` or `AsyncConnection`.
    """
    limits = _limits(wait, idle_timeout)
    with _translated_errors(lease):
        if _is_from(cursor, "sqlalchemy.ext.asyncio."):
            connection = _connection_of(cursor)
            if connection is not cursor:
                connection = await connection
            await connection.run_sync(_guard_sqlalchemy, lease, name, limits)
        elif _is_from(cursor, *_SQLALCHEMY):
            raise BadRequest(_USE_BLOCKING)
        elif _is_from(cursor, "asyncpg."):
            for query, parameters in _statements(cursor, lease, name, limits, "$1, $2, $3"):
                await cursor.execute(query, *parameters)
        else:
            for query, parameters in _statements(cursor, lease, name, limits, "%s, %s, %s"):
                if not inspect.isawaitable(result := cursor.execute(query, parameters)):
                    raise BadRequest(_USE_BLOCKING)
                await result


def _is_from(value: object, *modules: str) -> bool:
    """Recognize a library's object, or a subclass of it, without importing the library."""
    return any(each.__module__.startswith(modules) for each in value.__class__.__mro__)


def _connection_of(given: Any) -> Any:
    """Return SQLAlchemy's connection. Unlike a session, it flushes no write ahead of the guard."""
    if hasattr(given, "exec_driver_sql"):
        return given
    if hasattr(given, "flush"):
        return given.connection()
    raise BadRequest("the guard needs a transaction, so give a session or a connection")


def _guard_sqlalchemy(given: object, lease: BaseLease, name: str | None, limits: str) -> None:
    if _is_from(given, "sqlalchemy.ext.asyncio."):
        raise BadRequest(_USE_ASYNC)
    connection, text = _connection_of(given), importlib.import_module("sqlalchemy").text
    for query, parameters in _statements(connection, lease, name, limits, ":name, :token, :mode"):
        named = dict(zip(("name", "token", "mode"), parameters, strict=False))
        connection.execute(text(query), named)
        # Without `begin`, SQLAlchemy 1.4 commits after each write, which the database cannot know.
        if not connection.in_transaction():
            raise BadRequest(_NO_TRANSACTION)


def _limits(wait: Duration | None, idle_timeout: Duration | None) -> str:
    """Return the statement that saves `lock_timeout`, and sets the limits for the transaction."""

    def ms(what: str, given: Duration) -> str:
        return f"'{math.ceil(1000 * seconds(what, given, 0.001, _LIMIT_S_MAX))}'"

    bound = "coalesce(nullif(own, '0'), '20s')" if wait is None else ms("wait", wait)
    idle = _DEFAULT_IDLE if idle_timeout is None else ms("idle_timeout", idle_timeout)
    settings = {"holdfast.lock_timeout": "own", "lock_timeout": bound, _IDLE: idle}
    calls = ", ".join(f"set_config('{name}', {value}, true)" for name, value in settings.items())
    # OFFSET 0 makes PostgreSQL read the setting before it is replaced.
    return f"SELECT {calls} FROM (SELECT current_setting('lock_timeout') AS own OFFSET 0) AS former"


def _statements(
    cursor: object, lease: BaseLease, name: str | None, limits: str, placeholders: str
) -> Iterator[tuple[str, tuple[object, ...]]]:
    if not hasattr(cursor, "execute") or not isinstance(lease, BaseLease):
        raise BadRequest("give a database cursor and a lease")
    if lease.mode == "semaphore" or lease.fencing != "required":
        raise BadRequest("the token of a semaphore or of a best-effort lease cannot be guarded")
    if name is not None and name not in lease.names:
        if name not in lease.relative_names:
            raise BadRequest(f"the lease is not on {name!r}")
        name = lease.names[lease.relative_names.index(name)]
    # A savepoint fails in autocommit mode, where the check would not last until the write.
    yield "SAVEPOINT holdfast_guard", ()
    yield "RELEASE SAVEPOINT holdfast_guard", ()
    yield limits, ()
    names = sorted(lease.names) if name is None else [name]
    for each in names:
        then = _RESTORE if each == names[-1] else "1"
        yield f"SELECT {then} FROM holdfast.guard({placeholders})", (each, lease.token, lease.mode)


def _state_of(error: BaseException | None) -> object:
    """Return the SQLSTATE of a driver's error. pg8000 has the server's fields as its argument."""
    if error is not None and error.args and isinstance(error.args[0], dict):
        return error.args[0].get("C")
    return getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)


@contextmanager
def _translated_errors(lease: BaseLease) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        # Django and SQLAlchemy wrap the driver's error.
        states = {_state_of(error), _state_of(error.__cause__)}
        if "HF001" in states:
            raise StaleToken(f"the database has seen a newer token than that of {lease}") from error
        if "25P01" in states:
            raise BadRequest(_NO_TRANSACTION) from error
        if "55P03" in states:
            error.add_note(f"An earlier holder's transaction still locks the mark of {lease}.")
        if states & {"3F000", "42883"}:
            error.add_note("Install the guard with: holdfast guard migrate --postgres URL")
        raise
