"""A client for Holdfast: distributed locks with leases and fencing tokens.

with holdfast.Client(["http://10.0.0.1:7501"]) as client:
    with client.lock("reports/daily", ttl=30, wait=10) as lease:
        write(lease.token)
"""

from ._activity import Activity
from ._arguments import Duration, LockOptions
from ._client import Client, Namespace
from ._config import ClientOptions
from ._errors import (
    BadRequest,
    ClientClosed,
    Compacted,
    Deadlock,
    Forbidden,
    HoldfastError,
    LeaseLost,
    LimitExceeded,
    LockBusy,
    SelfDeadlock,
    StaleTicket,
    StaleToken,
    TLSError,
    Unauthenticated,
    Unavailable,
    WaitTimeout,
)
from ._lease import Leadership, Lease
from ._views import Event, Holder, Leader, LockState
from ._watch import Watch

__all__ = [
    "Activity",
    "BadRequest",
    "Client",
    "ClientClosed",
    "ClientOptions",
    "Compacted",
    "Deadlock",
    "Duration",
    "Event",
    "Forbidden",
    "Holder",
    "HoldfastError",
    "Leader",
    "Leadership",
    "Lease",
    "LeaseLost",
    "LimitExceeded",
    "LockBusy",
    "LockOptions",
    "LockState",
    "Namespace",
    "SelfDeadlock",
    "StaleTicket",
    "StaleToken",
    "TLSError",
    "Unauthenticated",
    "Unavailable",
    "WaitTimeout",
    "Watch",
]
