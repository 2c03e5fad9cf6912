package holdfast;

import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Tells a cluster that was replaced from one that is only down. It decides when calls give up, and
 * never which node they may use.
 *
 * <p>A restored shard has a new id too, but the client follows it after its rejoin. For example,
 * main is restored while the shard s1 is down. All endpoints are then foreign, and yet s1 can come
 * back and name the new main. So a foreign node with shards counts only if every shard is foreign.
 */
final class ForeignNodes {
  private record Node(boolean hasShards, long since) {}

  /** The addresses whose last answer was that of another cluster. */
  private final Map<Address, Node> foreign = new HashMap<>();

  private long ownAnsweredAt;

  void onForeign(Address address, boolean hasShards) {
    foreign.merge(
        address, new Node(hasShards, Clock.now()), (old, now) -> new Node(hasShards, old.since));
  }

  void onOwn(Address address) {
    foreign.remove(address);
    ownAnsweredAt = Clock.now();
  }

  void onUnknown(Address address) {
    foreign.remove(address);
  }

  /** A load balancer may lead to both clusters, or to the other one for a moment. */
  boolean haveReplaced(Shard home, Collection<Shard> shards, long now, long timeout) {
    long since = now - timeout / 2;
    return ownAnsweredAt <= now - timeout
        && isForeign(home, since)
        && shards.stream().allMatch(shard -> shard.leader == null)
        && (foreign.values().stream().noneMatch(Node::hasShards)
            || shards.stream().allMatch(shard -> isForeign(shard, since)));
  }

  private boolean isForeign(Shard shard, long since) {
    List<Address> endpoints = shard.nodes.endpoints();
    return !endpoints.isEmpty()
        && endpoints.stream()
            .map(foreign::get)
            .allMatch(node -> node != null && node.since <= since);
  }
}
