"""Chooses the endpoint that a request tries first."""

import math

from . import _clock
from ._config import Endpoint

AVOID_S = 30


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

    def sound(self) -> list[Endpoint]:
        """Return the endpoints that have not failed lately."""
        long_ago = _clock.now() - AVOID_S
        return [each for each in self.endpoints if self._failed_at.get(each, -math.inf) < long_ago]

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
            endpoint = next((e for e in self.sound() if e not in self._followers), endpoint)
        self.preferred = endpoint
