"""Decides what a call does after an attempt has failed. It does no I/O and reads no clock.

Invariant: the rule ends a call only at the end of a round, which has as many attempts as there are
endpoints. Otherwise only the call's deadline does.
"""

import math
from dataclasses import dataclass
from typing import Literal, NamedTuple

Failure = Literal["wrong shard", "paced", "cut short", "strayed", "failed"]
"""An attempt is cut short when another node is ready, and has strayed if no ping has shown that."""
Move = Literal["redirect", "stay", "to the ready one", "to the next", "avoid"]
"""To avoid an endpoint, other calls leave it too."""
Step = Literal["at once", "pause", "back off", "end"]
"""A pause lasts as long as the node has asked. A backoff adds to that, and grows with `rounds`."""
Credentials = Literal["not refused", "refused by some", "refused"]


class Outlook(NamedTuple):
    """What the failures of a call have shown so far."""

    now: float
    endpoints: int
    has_untried: bool = False
    """True if the endpoint's name has an address that was not tried."""
    are_too_old: bool = False
    credentials: Credentials = "not refused"
    grace: float = 0
    """A refused credential may be replaced within this time."""


@dataclass
class Retry:
    timeout: float
    patience: float
    """A node has this long to answer."""
    client_timeout: float
    once: bool = False
    cuts: int = 0
    rounds: int = 0
    _attempts: int = 0
    _refused_until: float = math.inf
    _hurries: bool = False

    def move(self, failure: Failure, ready_has_failed: bool = False) -> Move:
        """Choose the endpoint of the next attempt."""
        self._hurries = False
        if failure == "wrong shard":
            return "redirect"
        if failure == "paced":
            return "stay"  # Every node would say the same.
        if failure == "failed":
            return "avoid"
        self.cuts += 1
        self._hurries = self.cuts == 1 or failure == "strayed"
        # A node that is ready may still refuse this call, so the others get their turn.
        return "to the next" if ready_has_failed and self.cuts % 2 == 0 else "to the ready one"

    def step(self, outlook: Outlook) -> Step:
        """Say when the attempt that `move` has placed is made."""
        if self._hurries:
            return "at once"  # Neither pause nor give up before the ready node was tried.
        self._attempts += 1
        if self._attempts % outlook.endpoints != 0:
            return "pause"
        self.rounds = self._attempts // outlook.endpoints
        if outlook.credentials == "not refused":
            self._refused_until = math.inf
        else:
            # The nodes that have not refused may never answer.
            left = outlook.grace if outlook.credentials == "refused" else self.client_timeout
            self._refused_until = min(self._refused_until, outlook.now + left)
        if self.once or outlook.are_too_old or outlook.now >= self._refused_until:
            return "end"
        if not outlook.has_untried:
            self.patience = min(2 * self.patience, self.timeout)
        return "back off"
