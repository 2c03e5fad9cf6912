"""Passes one lease to another process. A ticket has the id and secret of the lease's own session.

Invariants:
- A ticket exists only after its sender has stopped holding, renewing and releasing the lease.
- At most one resume of a ticket succeeds, because a take-over ends the session that it names.

The second rule needs a new random request id for each resume. For example, a queue delivers a job
to two workers. If both derived the id from the ticket, the cluster would take the second request
for a retry and replay its result, and both workers would hold the same lease.
"""

import re
import weakref
from contextlib import suppress

from . import _clock
from ._activity import Activity
from ._arguments import flag
from ._claims import Claim
from ._core import Core
from ._errors import (
    BadRequest,
    ClientClosed,
    HoldfastError,
    Json,
    LeaseLost,
    StaleTicket,
    Unavailable,
)
from ._http import Request
from ._ids import new_id
from ._scope import Scope, block
from ._session import Session, SessionHold
from ._threads import start_or_run
from ._transactions import refuse_in_transaction

_TICKET = re.compile(r"hft1\.([0-9a-f]{32}(?:[0-3][0-9a-f])?)\.([0-9a-f]{32})")
_STALE = "the ticket was already resumed, its lease has ended, or it belongs to another principal"


async def resume(core: Core, scope: Scope, ticket: object, within_transaction: bool) -> SessionHold:
    """Return a lease that is given up when nothing refers to `scope` any more."""
    if not (parts := isinstance(ticket, str) and _TICKET.fullmatch(ticket)):
        raise BadRequest("the ticket is not a string that detach() returned")
    if not flag("within_transaction", within_transaction):
        refuse_in_transaction("the ticket's lock")
    began, key, session = _clock.now(), new_id(), None
    body = {"secret": parts[2], "request_id": key}
    request = Request("POST", f"/v1/sessions/{parts[1]}/take-over", "secret", body, lane="urgent")
    try:
        await core.cluster.check(scope)
        taken = (await core.transport.call(scope, request)).body
        session = core.sessions.add_own(key, taken, began)
        hold = await _adopt(core, scope, session)
    except LeaseLost:
        if not scope.is_cancelled:
            raise StaleTicket(_STALE) from None
        raise _unconfirmed(ClientClosed("the client is closed")) from None
    except HoldfastError as error:
        if session or (request.is_in_doubt and isinstance(error, ClientClosed)):
            raise _unconfirmed(error) from error
        raise
    except BaseException:
        if request.is_in_doubt and not session:
            start_or_run(lambda: _give_up(core, key, body, request.path))
        raise
    finally:
        core.sessions.let_go(key)
    core.config.report(Activity("acquired", hold.name, _clock.now() - began))
    return hold


def _unconfirmed(cause: HoldfastError) -> HoldfastError:
    message = f"the ticket may be used up, but its lease was not confirmed: {cause}"
    is_closed = isinstance(cause, ClientClosed)
    error = (
        ClientClosed(message) if is_closed else Unavailable(message, {"code": "UNKNOWN_OUTCOME"})
    )
    error.outcome = "unknown"
    return error


def _give_up(core: Core, key: str, body: Json, path: str) -> None:
    """Learn the session of an interrupted take-over, and close it to free the lock."""
    request, sent_at = Request("POST", path, "secret", body, lane="urgent"), _clock.now()
    with suppress(HoldfastError):
        taken = block(core.transport.call(core.scope, request, once=True)).body
        core.sessions.add_own(key, taken, sent_at)
        core.sessions.let_go(key)


async def _adopt(core: Core, scope: Scope, session: Session) -> SessionHold:
    # The take-over may have been a replay, so only what is read after a renewal counts.
    renewal = await session.renew_now(scope)
    row = await _only_lease(scope, session)
    grant = row | {
        "name": row["names"][0],
        "cluster_time": row["since"],
        "hold_ms_max": row.get("hold_ms_max", 0),
        "fencing": "best-effort" if row.get("best_effort") else "required",
    }
    latest = {"expires_at": row["expires_at"], "cluster_time": renewal.body["cluster_time"]}
    claim = Claim(tuple(row["names"]), core.claims, is_placed=True)
    hold = SessionHold(session, claim, row | {"request_id": ""}, grant, latest, renewal.sent_at)
    hold.caller = weakref.ref(scope)
    session.adopt(hold, scope)
    core.claims.add(claim)
    if hold.state() != "held":
        core.claims.remove(claim)
    return hold


async def _only_lease(scope: Scope, session: Session) -> Json:
    after: int | None = 0
    while after is not None:
        path = f"/v1/sessions/{session.id}/leases"
        request = session.request("GET", path, "leases", after_token=after)
        page = (await session.transport.call(scope, request)).body
        for row in page["leases"]:
            return dict(row)
        after = page["next_token"]
    raise LeaseLost("the session has no lease")
