"""An acquire, from its first request until it is adopted as a lease or known to have failed."""

import math
import weakref
from dataclasses import dataclass, field

from ._claims import Claim
from ._errors import Json
from ._scope import Scope
from ._threads import Signal


@dataclass
class Pending:
    """An acquire that may yet be granted. `caller` is None once it is being cancelled."""

    asked: Json
    claim: Claim
    is_behind: bool
    """True if this process has an earlier claim to one of its names."""
    since: float
    """The acquire was first sent at this time."""
    caller: weakref.ref[Scope] | None
    is_queued: bool = False
    waiting_at: float = -math.inf
    """A request that was sent at this time found it still waiting."""
    result: Json | None = None
    """The stream's message about it."""
    is_refused: bool = False
    """True once the cluster has said that it will not be granted."""
    signal: Signal = field(default_factory=Signal)
