package holdfast;

import holdfast.Schema.HelloReply;
import holdfast.Schema.ShardMapReply;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Knows the shards, and remembers which one has a name. That is only a hint, because each shard
 * checks what it owns.
 */
final class Router {
  private static final int NAMES_MAX = 10_000;

  /** Every shard that was used, including those that were restored or removed since. */
  final List<Shard> all = new ArrayList<>();

  final ForeignNodes foreignNodes = new ForeignNodes();

  private final Scheduler scheduler;
  private final Dialer dialer;
  private final List<Address> endpoints;
  private final Map<Integer, Shard> current = new HashMap<>();
  private final Map<String, Integer> owners = new LinkedHashMap<>();
  private final Set<Shard> loading = new HashSet<>();

  /** The cluster id that the program has given, or null. */
  private final String wantedId;

  /** True once the endpoints have passed the checks of {@link Startup}. */
  boolean isChecked;

  /** Why they have failed those checks, which is final, or null. */
  HoldfastException refusal;

  private Shard home;
  private boolean isSharded;
  private long nextSurveyAt;

  Router(Scheduler scheduler, Dialer dialer, List<Address> endpoints, String wantedId) {
    this.scheduler = scheduler;
    this.dialer = dialer;
    this.wantedId = wantedId;
    this.endpoints = endpoints;
    home = new Shard(scheduler, this, dialer, new Nodes(endpoints, List.of()));
    all.add(home);
  }

  /** The shard that the client reached first, or else another that has not ended. */
  Shard home() {
    return home;
  }

  boolean isSharded() {
    return isSharded;
  }

  /** Returns null if the shard is not known. */
  Shard numbered(int number) {
    return current.get(number);
  }

  List<String> shardNames() {
    return current.keySet().stream().sorted().map(number -> current.get(number).name).toList();
  }

  boolean hasCluster(String clusterId) {
    return all.stream().anyMatch(shard -> clusterId.equals(shard.clusterId));
  }

  /** The wanted id may be that of another shard, which only the map can tell. */
  boolean admitsFirst(Link link) {
    return wantedId == null || wantedId.equals(link.clusterId()) || link.hasShards();
  }

  /** {@code failure} is null if the endpoints have passed. */
  void onChecked(HoldfastException failure) {
    isChecked = failure == null;
    refusal = failure;
  }

  /** The shards that have granted a lease, or else the first one. */
  List<Shard> inUse() {
    List<Shard> used = current.values().stream().filter(shard -> shard.hasGranted).toList();
    return used.isEmpty() ? List.of(home) : used;
  }

  void onLink(Link link) {
    if (current.isEmpty() || hasCluster(link.clusterId())) {
      foreignNodes.onOwn(link.address());
    } else {
      foreignNodes.onForeign(link.address(), link.hasShards());
    }
  }

  /** Whether only another cluster has answered for a whole timeout. */
  boolean isReplaced(long now) {
    return foreignNodes.haveReplaced(home, current.values(), now, scheduler.timeout);
  }

  void onLeader(Shard shard, Link link) {
    isSharded |= link.hasShards();
    if (current.isEmpty()) {
      shard.number = (int) link.hello().number(HelloReply.SHARD);
      current.put(shard.number, shard);
    }
  }

  /** Any shard that answers can say who owns an unknown name. */
  Shard ownerOf(String name) {
    Shard known = isSharded ? current.get(owners.get(name)) : home;
    if (known != null) {
      return known;
    }
    return home.isAnswering()
        ? home
        : current.values().stream().filter(Shard::isAnswering).findAny().orElse(home);
  }

  void note(String name, int owner) {
    isSharded = true;
    owners.put(name, owner);
    if (owners.size() > NAMES_MAX) {
      owners.remove(owners.keySet().iterator().next());
    }
  }

  /** Asks the other shards about a silent one, which may have been restored or given new nodes. */
  void suspect(Shard silent) {
    long now = Clock.now();
    if (isSharded && now >= nextSurveyAt) {
      nextSurveyAt = now + Clock.SECOND;
      current.values().stream().filter(each -> each != silent).toList().forEach(this::reload);
    }
  }

  void reload(Shard from) {
    if (loading.add(from)) {
      load(from, (reply, error) -> loading.remove(from));
    }
  }

  void load(Shard from, Call.Listener listener) {
    from.ask(
        Wire.shardMap(),
        Call.Kind.READ,
        (reply, error) -> {
          if (error == null) {
            merge(from, reply.map(ShardMapReply.ANSWER));
          }
          listener.onEnd(reply, error);
        });
  }

  private void merge(Shard from, Row.Keyed map) {
    List<Address> unlisted = new ArrayList<>(endpoints);
    map.row("shards").maps().forEach(record -> unlisted.removeAll(addressesOf(record)));
    for (Row.Keyed record : map.row("shards").maps()) {
      // Until its rejoin, a restored shard's record of itself says nothing.
      if (map.flag("attached") || record.number("number") != from.number) {
        isSharded = true;
        adopt(record, unlisted);
      }
    }
    if (home.isEnded()) {
      home = current.getOrDefault(0, from);
    }
  }

  private void adopt(Row.Keyed record, List<Address> unlisted) {
    int number = (int) record.number("number");
    String clusterId = record.text("cluster_id");
    boolean isRemoved = record.text("state").equals("removed");
    Shard shard = current.get(number);
    boolean isOther = shard != null && !clusterId.equals(shard.clusterId);
    if (isOther && record.number("base") <= shard.base) {
      return; // The map is older than a restore that this client knows of.
    } else if (shard != null && (isOther || isRemoved)) {
      current.remove(number);
      String message = "the shard " + shard.name + " was restored or removed";
      shard.end(HoldfastException.of("NO_QUORUM", message, false));
      shard = null;
    }
    if (isRemoved) {
      return;
    } else if (shard == null) {
      shard = new Shard(scheduler, this, dialer, new Nodes(List.of(), unlisted));
      shard.number = number;
      shard.clusterId = clusterId;
      current.put(number, shard);
      all.add(shard);
    }
    shard.name = record.text("name");
    shard.base = record.number("base");
    shard.nodes.list(addressesOf(record));
  }

  private static List<Address> addressesOf(Row.Keyed record) {
    List<String> texts = record.row("addresses").texts();
    return texts.stream().flatMap(each -> Address.parse(each).stream()).toList();
  }
}
