"""Checks a lease's fencing token in your own PostgreSQL transaction, through psycopg 2 or 3.

Install the guard once with `holdfast guard migrate --postgres URL`.
"""

import inspect
from collections.abc import Awaitable, Iterator
from contextlib import contextmanager
from typing import Any, Protocol

from ._errors import BadRequest, StaleToken
from ._lease import BaseLease

__all__ = ["guard", "guard_async"]


class Cursor(Protocol):
    def execute(self, query: Any, parameters: Any, /) -> object: ...


class AsyncCursor(Protocol):
    def execute(self, query: Any, parameters: Any, /) -> Awaitable[object]: ...


def guard(cursor: Cursor, lease: BaseLease, name: str | None = None) -> None:
    """Raise `StaleToken`, and abort the transaction, if a later holder has used the database.

    Call it first in the transaction. Later holders then wait until that ends. For a set, it checks
    all locks unless you give one `name`.
    """
    with _translated_errors(lease):
        for query, parameters in _statements(cursor, lease, name):
            if inspect.isawaitable(result := cursor.execute(query, parameters)):
                if inspect.iscoroutine(result):
                    result.close()
                raise BadRequest("the cursor is asynchronous; use `await guard_async(...)`")


async def guard_async(cursor: AsyncCursor, lease: BaseLease, name: str | None = None) -> None:
    """Do the same as `guard`, with an asynchronous cursor."""
    with _translated_errors(lease):
        for query, parameters in _statements(cursor, lease, name):
            await cursor.execute(query, parameters)


def _statements(
    cursor: object, lease: BaseLease, name: str | None
) -> Iterator[tuple[str, tuple[object, ...]]]:
    if not hasattr(cursor, "execute") or not isinstance(lease, BaseLease):
        raise BadRequest("give a database cursor and a lease")
    if lease.mode == "semaphore" or lease.fencing != "required":
        raise BadRequest("the token of a semaphore or of a best-effort lease cannot be guarded")
    if name is not None and name not in lease.names:
        raise BadRequest(f"the lease is not on {name!r}")
    # A savepoint fails in autocommit mode, where the check would not last until the write.
    yield "SAVEPOINT holdfast_guard", ()
    yield "RELEASE SAVEPOINT holdfast_guard", ()
    for each in sorted(lease.names) if name is None else [name]:
        yield "SELECT holdfast.guard(%s, %s, %s)", (each, lease.token, lease.mode)


@contextmanager
def _translated_errors(lease: BaseLease) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        # Django wraps the driver's error.
        states = {
            getattr(each, key, None)
            for each in (error, error.__cause__)
            for key in ("sqlstate", "pgcode")
        }
        if "HF001" in states:
            raise StaleToken(f"the database has seen a newer token than that of {lease}") from error
        if "25P01" in states:
            raise BadRequest("the guard needs a transaction, but autocommit is on") from error
        if states & {"3F000", "42883"}:
            error.add_note("Install the guard with: holdfast guard migrate --postgres URL")
        raise
