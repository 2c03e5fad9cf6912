"""Connects to a host name, also while DNS is down or one of the name's addresses hangs.

Every new connection looks its name up. If that fails or is slow, it uses the last good answer. A
lookup has a thread of its own, so it outlives the attempt that started it and blocks no other.

An address that DNS has not confirmed may be another cluster's by now. It is used only by a client
that can check whether the node belongs to its deployment.
"""

import codecs
import ipaddress
import socket
from collections.abc import Sequence
from typing import Any

from . import _clock
from ._config import Endpoint
from ._errors import Unavailable
from ._scope import Job, Scope, block
from ._threads import start_thread

# A lookup needs this codec, and a finalizer at the exit can no longer import it.
codecs.lookup("idna")

LOOKUP_SLOW_S = 0.3
"""After this time the last good answer is used."""
LATE_ANSWER_S = 10
"""Where no node can be checked, the answer of a slow lookup counts as confirmed for this long."""

Address = tuple[socket.AddressFamily, Any]


class Name:
    """One host and port. Threads share it without a lock: at worst, two look it up at once."""

    def __init__(self, endpoint: Endpoint) -> None:
        self._host, self._port = endpoint.host, endpoint.port
        self._addresses: list[Address] = []
        self._silent: list[Address] = []
        """The addresses that have failed since they last answered, the latest last."""
        self._preferred: Address | None = None
        """This address has answered a ping while another was silent."""
        self._lookup: Job | None = None
        self._slow_at = self._late_until = 0.0
        self._fault = ""

    def addresses(
        self, scope: Scope, timeout: float, can_check: bool
    ) -> tuple[list[Address], bool]:
        """Return the addresses in the order in which to try them, and whether DNS confirms them.

        Unconfirmed ones are returned only to a caller that can check the node. Without any, this
        raises `Unavailable`.
        """
        is_fixed = bool(self._addresses) and _is_address(self._host)
        is_confirmed = is_fixed or (not can_check and _clock.now() < self._late_until)
        can_keep = can_check and bool(self._addresses)
        if not is_confirmed:
            self._resolve(scope, _clock.now() + timeout, can_keep)
            fault = self._fault
            if not self._addresses or (fault and not can_keep):
                raise Unavailable(fault)
            is_confirmed = not fault
        return self._ordered(), is_confirmed

    def choices(self) -> Sequence[Address | None]:
        """Return the known addresses in order if there are several, and otherwise only None."""
        return self._ordered() if len(self._addresses) > 1 else [None]

    def _ordered(self) -> list[Address]:
        ranks = {self._preferred: -2} | {each: at for at, each in enumerate(self._silent)}
        return sorted(self._addresses, key=lambda each: ranks.get(each, -1))

    def prefer(self, address: Address | None) -> None:
        self.note(address, False)
        self._preferred = address

    def note(self, address: Address | None, is_silent: bool) -> None:
        if address and (is_silent or self._silent):
            others = [each for each in self._silent if each != address and each in self._addresses]
            self._silent = [*others, address] if is_silent else others

    def has_untried(self) -> bool:
        """Return True if some of its addresses have failed, but not all."""
        return 0 < len(self._silent) < len(self._addresses)

    def explain(self, error: Unavailable) -> Unavailable:
        """Add the state of DNS to the reason why no connection was made."""
        if not self._fault:
            return error
        return type(error)(f"{error} ({self._fault}, so its last known address was used)")

    def _resolve(self, scope: Scope, until: float, can_keep: bool) -> None:
        lookup = self._lookup
        if lookup is None or lookup.is_done:
            lookup, self._slow_at = Job(self._look_up), _clock.now() + LOOKUP_SLOW_S
            if _is_address(self._host):
                return self._look_up()
            try:
                start_thread(lookup)
            except RuntimeError:  # No thread can be started.
                return self._look_up()
            self._lookup = lookup
        # The given scope may be that of a task, which cannot wait in this thread.
        block(lookup.join(Scope(scope), min(until, self._slow_at) if can_keep else until))
        if not lookup.is_done:
            self._fault = "DNS does not answer"

    def _look_up(self) -> None:
        try:
            found = socket.getaddrinfo(self._host, self._port, 0, socket.SOCK_STREAM)
            self._addresses, self._fault = list(dict.fromkeys((f[0], f[4]) for f in found)), ""
            if _clock.now() > self._slow_at:
                self._late_until = _clock.now() + LATE_ANSWER_S
        except (OSError, ValueError) as error:
            self._fault = f"the DNS lookup failed: {error}"


class Names:
    def __init__(self) -> None:
        self._names: dict[Endpoint, Name] = {}

    def of(self, endpoint: Endpoint) -> Name:
        return self._names.get(endpoint) or self._names.setdefault(endpoint, Name(endpoint))


def _is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True
