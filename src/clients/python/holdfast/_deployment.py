"""Tells the nodes of the client's deployment from those of a cluster that took their addresses.

Such a cluster knows none of the client's leases, so it would grant their locks a second time.

Invariant: once ids are known, every call names them, and only a node that shares one of them can
change them. For example, a client knows the shards A and B, and A is restored as C. After its
rejoin C lists B, so the client accepts it and goes on with C and B. A new cluster lists neither.
"""

import math

from ._errors import Json, Unavailable

CLUSTER_HEADER = "holdfast-cluster"
IDS_MAX = 8
"""One id that outlasts a restore is enough. A node announces as many."""
OTHER_CLUSTER = (
    "it is not known as a node of this client's cluster; "
    "if the cluster was replaced or restored, create a new client"
)
DETACHED = "it is a node of a restored shard that has not rejoined yet"
TOO_OLD = "it runs Holdfast 0.4.0 or earlier; upgrade the nodes first"


class TooOld(Unavailable):
    """One endpoint has answered as a node that the client does not support."""


class OtherCluster(Unavailable):
    """One endpoint has answered as a node of another cluster."""


class Deployment:
    """Threads share it without a lock, because `ids` is only ever replaced."""

    def __init__(self) -> None:
        self.ids: list[str] = []
        """Without any, no node can be checked."""
        self.answered_at = -math.inf
        """One of its nodes last answered at this time."""

    def is_ours(self, found: Json) -> bool:
        """Judge a node by its shard map. A restored copy lists our shards too, but is detached."""
        ids = clusters_of(found) if found.get("attached") else [found.get("cluster_id", "")]
        return any(each in self.ids for each in ids)

    def may_rejoin(self, found: Json) -> bool:
        """Judge a node that is not ours."""
        return any(each in self.ids for each in clusters_of(found))

    def learn(self, ids: list[str]) -> None:
        """Take the ids from one of our nodes, unless it knows of nothing new."""
        if any(each not in self.ids for each in ids[:IDS_MAX]):
            self.ids = ids[:IDS_MAX]


def clusters_of(found: Json) -> list[str]:
    """Return the ids of the node's shards and of its cluster. A fake node names none."""
    ids = [each["cluster_id"] for each in [*found["shards"], found] if "cluster_id" in each]
    return list(dict.fromkeys(ids))
