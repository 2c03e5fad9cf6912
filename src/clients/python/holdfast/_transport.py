"""Takes a request from node to node until one decides it. Every attempt has the same request id."""

import math
import random
from collections import defaultdict

from . import _clock
from ._config import Config, Endpoint, log
from ._errors import HoldfastError, TLSError, Unauthenticated, Unavailable, is_temporary
from ._http import Connections, Reply, Request
from ._scope import Scope

ATTEMPT_S = 2
"""A node has this long to answer. The time doubles when all nodes have been tried."""
RESEND_WAIT_S = 5
"""A wait is resent this often, as it looks like a dead connection. It keeps its queue position."""
AVOID_S = 30
BACKOFF_MAX_S = 0.5


def backoff(failures: int) -> float:
    return random.uniform(0.5, 1) * min(BACKOFF_MAX_S, 0.02 * 2.0 ** min(failures, 10))


class Route:
    """The endpoints for one shard. Threads share it without a lock, because it is only a hint."""

    def __init__(self, endpoints: list[Endpoint]) -> None:
        self.endpoints = endpoints
        self.preferred = endpoints[0]
        self._failed_at: dict[Endpoint, float] = {}
        self._leader = ""
        self._followers: set[Endpoint] = set()

    def after(self, endpoint: Endpoint) -> Endpoint:
        return self.endpoints[(self.endpoints.index(endpoint) + 1) % len(self.endpoints)]

    def on_failure(self, endpoint: Endpoint) -> None:
        self._failed_at[endpoint] = _clock.now()
        if endpoint == self.preferred:
            self.preferred = self.after(endpoint)

    def on_reply(self, endpoint: Endpoint, node: str, leader: str) -> None:
        """Look for the leader among the endpoints, which saves a hop."""
        if leader != self._leader:
            self._leader, self._followers = leader, set()
        if node != leader:
            self._followers.add(endpoint)
            long_ago = _clock.now() - AVOID_S
            sound = (e for e in self.endpoints if self._failed_at.get(e, -math.inf) < long_ago)
            endpoint = next((e for e in sound if e not in self._followers), endpoint)
        self.preferred = endpoint


class Transport:
    def __init__(self, config: Config) -> None:
        self.config = config
        self.connections = Connections(config)
        self.routes: dict[str, Route] = defaultdict(lambda: Route(config.endpoints))

    def skip_node(self, shard: str) -> None:
        route = self.routes[shard]
        route.on_failure(route.preferred)
        self.connections.drop_idle()

    def call(self, scope: Scope, request: Request, timeout: float = 0, once: bool = False) -> Reply:
        """Retry for `timeout` beyond the request's wait. With `once`, try no node twice."""
        timeout = min(timeout or self.config.timeout, scope.deadline - _clock.now())
        deadline = max(_clock.now(), request.wait_until) + timeout
        patience = timeout if once else min(ATTEMPT_S, timeout / 3)
        route = self.routes[request.shard]
        endpoint = route.preferred
        faults: dict[Endpoint, HoldfastError] = {}
        attempts = 0
        while (left := deadline - (began := _clock.now())) > 0:
            scope.check()
            wait = min(RESEND_WAIT_S, max(0, request.wait_until - began))
            try:
                reply = self.connections.send(scope, endpoint, request, min(patience, left), wait)
            except HoldfastError as error:
                if not is_temporary(error) and not isinstance(error, Unauthenticated):
                    raise
                fault = faults[endpoint] = error
            else:
                header = reply.response.getheader
                route.on_reply(endpoint, header("Holdfast-Node", ""), header("Holdfast-Leader", ""))
                return reply
            if wait and _clock.now() - began >= patience + wait:
                faults, endpoint, attempts = {endpoint: fault}, route.preferred, 0
                patience = min(ATTEMPT_S, timeout / 3)
                continue
            log.debug("%s: %s", endpoint, fault)
            attempts += 1
            pause = fault.details.get("retry_after_ms", 0) / 1000
            if fault.code == "WRONG_SHARD":
                route = self._redirect(request, fault, endpoint.scheme)
                endpoint = route.preferred
            else:
                route.on_failure(endpoint)
                endpoint = route.after(endpoint)
            if attempts % len(route.endpoints) == 0:
                if once or _is_hopeless(request, faults):
                    break
                patience = min(2 * patience, timeout)
                pause += backoff(attempts // len(route.endpoints))
            scope.sleep_until(min(deadline, _clock.now() + pause))
        raise _failure(request, faults, bool(self.config.token.get()))

    def _redirect(self, request: Request, fault: HoldfastError, scheme: str) -> Route:
        """Follow the answer of a node that cannot pass the request on to the right shard."""
        shard, addresses = fault.details.get("shard", ""), fault.details.get("addresses")
        if not addresses:
            raise fault
        request.query.pop("checked_epoch", None)
        if "checked_epoch" in fault.details:
            request.query["checked_epoch"] = fault.details["checked_epoch"]
        own = [self.config.endpoint(address, scheme) for address in addresses]
        # The given endpoints stay, because they can redirect again if these addresses change.
        endpoints = list(dict.fromkeys(own + self.config.endpoints))
        route = self.routes[shard]
        if route.endpoints != endpoints or route.preferred not in own:
            route = self.routes[shard] = Route(endpoints)
        return route


def _refusal(faults: dict[Endpoint, HoldfastError]) -> HoldfastError | None:
    """Return the error if all nodes that answered refuse the credentials or fail at TLS."""
    answers = [each for each in faults.values() if each.details or isinstance(each, TLSError)]
    is_hopeless = all(isinstance(each, Unauthenticated | TLSError) for each in answers)
    return answers[0] if answers and is_hopeless else None


def _is_hopeless(request: Request, faults: dict[Endpoint, HoldfastError]) -> bool:
    """Return whether to give up. A node that has not answered may yet accept the credentials."""
    all_refuse = all(isinstance(each, Unauthenticated | TLSError) for each in faults.values())
    return all_refuse or (not request.is_in_doubt and _refusal(faults) is not None)


def _failure(
    request: Request, faults: dict[Endpoint, HoldfastError], has_token: bool
) -> HoldfastError:
    answers = (each for each in faults.values() if each.details and is_temporary(each))
    cause = _refusal(faults) or next(answers, Unavailable(""))
    reasons = "; ".join(f"{endpoint}: {fault}" for endpoint, fault in faults.items())
    if isinstance(cause, Unauthenticated):
        reasons += "; the token was refused" if has_token else "; no token is configured"
    error = type(cause)(f"no node served the request: {reasons or 'timed out'}", cause.details)
    if request.is_in_doubt:
        error.outcome = "unknown"
        if isinstance(error, Unavailable):
            error.code = "UNKNOWN_OUTCOME"
    return error
