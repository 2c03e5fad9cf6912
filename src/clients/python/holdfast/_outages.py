"""Warns of an outage that lasts, and tells it from a cluster that was replaced."""

import math

from . import _clock
from ._config import Config, Endpoint
from ._deployment import Deployment, OtherCluster
from ._errors import HoldfastError, Replaced, is_paced
from ._faults import Faults, reasons_of
from ._http import ANY_SHARD, STREAM, Request
from ._notices import Log

_KINDS = ("cluster", "rejoined", "DNS", "TLS", "refused", "timed out")
"""These words tell apart the failures that have no code from a node."""


def _kind_of(fault: HoldfastError) -> str:
    return fault.code if fault.details else next((w for w in _KINDS if w in str(fault)), "other")


class Outages:
    def __init__(self, config: Config, deployment: Deployment, log: Log) -> None:
        self._config, self._deployment, self._log = config, deployment, log
        self._foreign_since = math.inf
        """Only other clusters have answered since this time, and at every given endpoint."""

    def warn(self, shard: str, since: float, cause: Faults | HoldfastError) -> None:
        """Report the present cause of a failure that began at `since`, unless it is brief."""
        if _clock.now() - since < self._config.timeout / 2:
            return
        kinds = map(_kind_of, cause.values()) if isinstance(cause, dict) else ()
        reason = reasons_of(cause) if isinstance(cause, dict) else cause
        topic = "the cluster" if shard in ("main", ANY_SHARD, STREAM) else f"the shard {shard}"
        text = "%s is unavailable, and the client goes on trying: %s"
        if any(map(is_paced, cause.values() if isinstance(cause, dict) else [cause])):
            text = "%s slows this client, which goes on trying: %s"
        self._log.warn_rarely(topic, kinds, text, topic, reason)

    def note(self, faults: Faults, endpoint: Endpoint) -> None:
        """Take account of the endpoint's newest failure."""
        if self._are_foreign(faults):
            if not self._deployment.answered_at < self._foreign_since < math.inf:
                self._foreign_since = _clock.now()
        elif endpoint in self._config.endpoints and not isinstance(faults[endpoint], OtherCluster):
            self._foreign_since = math.inf

    def ends_wait(self, request: Request, faults: Faults) -> bool:
        """Return True once a request has had only other clusters to turn to for the timeout."""
        until = max(request.began, self._foreign_since) + self._config.timeout
        return _clock.now() >= until and self._are_foreign(faults)

    def replacement(self, request: Request, faults: Faults) -> Replaced | None:
        """Return the error of a call that has given up, unless the cause is an outage."""
        # A load balancer may lead to our nodes and to others in turn.
        since = max(self._deployment.answered_at, self._foreign_since)
        is_gone = _clock.now() - since >= self._config.timeout / 2
        if not is_gone or not self._are_foreign(faults):
            return None
        message = (
            f"another cluster answers at {', '.join(map(str, self._config.endpoints))}; "
            "if the cluster was replaced or restored, create a new client"
        )
        error = Replaced(message, {"code": Replaced.code, "field": "endpoints"})
        error.outcome = "unknown" if request.is_in_doubt else "none"
        return error

    def _are_foreign(self, faults: Faults) -> bool:
        return all(isinstance(faults.get(each), OtherCluster) for each in self._config.endpoints)
