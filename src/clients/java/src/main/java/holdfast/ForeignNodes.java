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
  /** The addresses whose last answer was that of another cluster, and whether that has shards. */
  private final Map<Address, Boolean> foreign = new HashMap<>();

  private long ownAnsweredAt;

  void onForeign(Address address, boolean hasShards) {
    foreign.put(address, hasShards);
  }

  void onOwn(Address address) {
    foreign.remove(address);
    ownAnsweredAt = Clock.now();
  }

  void onUnknown(Address address) {
    foreign.remove(address);
  }

  /**
   * A load balancer may lead to both clusters, so no own node may have answered after {@code
   * since}.
   */
  boolean haveReplaced(Shard home, Collection<Shard> shards, long since) {
    return ownAnsweredAt <= since
        && isForeign(home)
        && shards.stream().allMatch(shard -> shard.leader == null)
        && (!foreign.containsValue(true) || shards.stream().allMatch(this::isForeign));
  }

  private boolean isForeign(Shard shard) {
    List<Address> endpoints = shard.search.endpoints();
    return !endpoints.isEmpty() && foreign.keySet().containsAll(endpoints);
  }
}
