"""What a client knows of its cluster: that all endpoints lead to it, and which shard has a name."""

from contextlib import suppress
from functools import partial

from . import _clock
from ._config import Endpoint
from ._deployment import clusters_of
from ._errors import BadRequest, HoldfastError, Json
from ._http import ANY_SHARD, Request, check_request
from ._once import Once
from ._scope import Job, Scope, block
from ._threads import start_or_run
from ._transport import Transport

KNOWN_NAMES_MAX = 10_000
PROBE_S = 1


class Cluster:
    def __init__(self, transport: Transport, scope: Scope) -> None:
        self._transport, self._scope = transport, scope
        self._once = Once(transport.config.timeout)
        self._is_checked = self._is_sharded = False
        self._shards: dict[str, str] = {}

    async def check(self, scope: Scope) -> None:
        """Before the first call, refuse endpoints that lead to two clusters."""
        if not self._is_checked:
            await self._once.run(scope, "check", self._check)

    def _check(self, timeout: float) -> None:
        if self._is_checked:
            return
        transport = self._transport
        first = block(transport.call(self._scope, check_request(), timeout))
        known, others = clusters_of(first.body), {}
        transport.deployment.learn(known)

        def probe(endpoint: Endpoint) -> None:
            with suppress(HoldfastError):
                reply = transport.connections.send(self._scope, endpoint, check_request(), PROBE_S)
                others[endpoint] = clusters_of(reply.body)

        route = transport.routes["main"]
        wanted = route.passed_over.union(route.sound()) - {first.endpoint}
        unasked = [each for each in route.endpoints if each in wanted]
        probes = [Job(partial(probe, each)) for each in unasked if known]
        until = _clock.now() + PROBE_S
        for job in probes:
            start_or_run(job)
        for job in probes:
            block(job.join(self._scope, until))
        for endpoint, clusters in others.copy().items():
            if clusters and set(clusters).isdisjoint(known):
                # The next check may choose the other cluster.
                transport.connections.drop_idle()
                ids = f"{first.endpoint} is of {min(known)}, and {endpoint} of {min(clusters)}"
                raise BadRequest(f"the endpoints lead to two clusters: {ids}")
        self._is_sharded = [each["name"] for each in first.body["shards"]] not in ([], ["main"])
        self._is_checked = True

    async def shard_map(self, scope: Scope, **query: str) -> Json:
        await self.check(scope)
        request = Request("GET", "/v1/shards", "shards", None, query, ANY_SHARD)
        return (await self._transport.call(scope, request)).body

    def known_shard(self, name: str) -> str | None:
        """Return what `shard_of` would, or None if that needs a request."""
        if not self._is_checked:
            return None
        return self._shards.get(name) if self._is_sharded else "main"

    async def shard_of(self, scope: Scope, name: str) -> str:
        """Return the probable owner of a name. An acquire in another shard has no effect."""
        await self.check(scope)
        if (shard := self.known_shard(name)) is None:
            shard = (await self.shard_map(scope, name=name))["lock"]["shard"]
            self.note(name, shard)
        return shard

    def note(self, name: str, shard: str) -> None:
        if len(self._shards) >= KNOWN_NAMES_MAX:
            self.forget()
        self._is_sharded, self._shards[name] = True, shard

    def forget(self) -> None:
        self._shards.clear()
