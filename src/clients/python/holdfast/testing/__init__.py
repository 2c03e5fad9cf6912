"""A fake node in this process, for unit tests of code that takes locks.

with FakeNode() as node:
    lease = node.client().acquire("report")
    node.revoke("report")
    assert lease.state == "lost"
"""

import sys
from typing import Self, Unpack

from .. import aio
from .._arguments import Duration, LockOptions, Names
from .._client import Client
from .._config import ClientOptions
from .._errors import BadRequest, ClientClosed
from .._lease import Lease
from .._views import LockState
from ._server import Server

__all__ = ["FakeNode"]


class FakeNode:
    """A node that keeps its locks in memory and serves real clients. Close it, or use `with`.

    Its methods work only in the process that created it. A forked child can use its clients.
    """

    def __init__(self) -> None:
        self._server = Server()
        self.url = f"http://127.0.0.1:{self._server.server_address[1]}"
        """The endpoint, for code that creates its own client."""
        self._clients: list[Client] = []
        self._held: list[Lease] = []
        """The rival's leases, to which the test need not keep a reference."""
        self._is_closed = False
        self._rival = self.client()

    def client(self, **options: Unpack[ClientOptions]) -> Client:
        """Return a new client, which ignores the HOLDFAST_ variables and closes with the node."""
        self._clients.append(client := Client(self.url, **self._isolated(options)))
        return client

    def async_client(self, **options: Unpack[ClientOptions]) -> aio.Client:
        """Do the same as `client`, for asyncio."""
        return aio.Client._over(self.client(**options))

    def _isolated(self, options: ClientOptions) -> ClientOptions:
        if self._is_closed:
            raise ClientClosed("the fake node is closed")
        return {**options, "ignore_environment": True}

    def hold(self, name: Names, *, wait: Duration = 0, **options: Unpack[LockOptions]) -> Lease:
        """Take a lock as another process would, and keep it until you release the lease."""
        options["within_transaction"] = True
        lease = self._rival.acquire(name, wait=wait, **options)
        self._held.append(lease)
        return lease

    def get(self, name: str) -> LockState:
        """Read a lock's holders and the length of its queue."""
        return self._rival.get(name)

    def revoke(self, name: str) -> None:
        """Force the release of a lock: end its leases and delays, and grant the next waiter.

        The leases of this node's clients are lost when this returns. Any other client notices at
        its next renewal. This raises `BadRequest` if the lock is free.
        """
        with self._server.routes.settled() as machine:
            grants = [claim.grant for claim in machine.force(name) if claim.grant]
        if not grants:
            raise BadRequest(f"nobody holds {name!r}, so there is nothing to revoke")
        for grant in grants:
            for client in self._clients:
                client._lose(grant["lease_id"], {"code": "STALE_LEASE", "cause": "forced"})

    def close(self) -> None:
        """Close the clients and stop the node. A second call does nothing."""
        # At the interpreter's exit, the node's threads have stopped and cannot be joined.
        if self._is_closed or sys.is_finalizing():
            return
        self._is_closed = True
        try:
            for client in self._clients:
                client.close(release_all=True)  # The locks end with the node.
        finally:
            self._server.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
