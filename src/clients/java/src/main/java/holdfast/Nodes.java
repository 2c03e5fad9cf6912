package holdfast;

import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** The addresses of one shard's nodes, and what the client has last found at each. */
final class Nodes {
  private final List<Address> given;
  private List<Address> listed = List.of();
  private List<Address> members = List.of();

  /** The program's endpoints that may lead to this shard, such as tunnels. */
  private final Set<Address> guesses;

  /** The node that has answered last at an address. */
  private final Map<Address, Long> ids = new HashMap<>();

  /** The addresses at which several nodes have answered. */
  private final Set<Address> balanced = new HashSet<>();

  /** The addresses that have not answered since they were last asked. */
  private final Set<Address> unanswered = new HashSet<>();

  Nodes(List<Address> given, List<Address> guesses) {
    this.given = given;
    this.guesses = new LinkedHashSet<>(guesses);
  }

  /** Another cluster has answered at this address. */
  void onForeign(Address address) {
    guesses.remove(address);
  }

  /** Takes the addresses that the shard map has. */
  void list(List<Address> addresses) {
    listed = addresses;
  }

  void learnMembers(View view) {
    members = view.addresses();
    ids.keySet().retainAll(all());
    balanced.retainAll(all());
    unanswered.retainAll(all());
  }

  void onAsked(Address address) {
    unanswered.add(address);
  }

  void onAnswer(Link link) {
    unanswered.remove(link.address());
    if (link.isRelayed()) {
      return;
    } else if (isOtherNode(link.address(), link.nodeId())) {
      balanced.add(link.address());
    }
    ids.put(link.address(), link.nodeId());
  }

  Set<Address> all() {
    Set<Address> all = new LinkedHashSet<>(members);
    all.addAll(given);
    all.addAll(listed);
    all.addAll(guesses);
    return all;
  }

  /** The addresses that have answered come first, and those that did not come last. */
  List<Address> bestFirst() {
    Comparator<Address> order = Comparator.comparing(unanswered::contains);
    return all().stream().sorted(order.thenComparing(each -> !ids.containsKey(each))).toList();
  }

  /** The addresses that the program has given, or else those in the shard map. */
  List<Address> endpoints() {
    return given.isEmpty() ? listed : given;
  }

  /** Whether it is an address that no member advertises, such as a tunnel or a load balancer. */
  boolean isAlias(Address address) {
    return !members.isEmpty() && !members.contains(address);
  }

  /** Whether nodes have answered only at aliases. */
  boolean isOutside() {
    return !ids.isEmpty() && ids.keySet().stream().allMatch(this::isAlias);
  }

  boolean isOtherNode(Address address, long nodeId) {
    return ids.getOrDefault(address, nodeId) != nodeId;
  }

  /** The leader's own address, and the aliases that may lead to it. */
  Set<Address> routesToLeader(View view) {
    Set<Address> routes = new LinkedHashSet<>();
    view.leaderAddress().ifPresent(routes::add);
    all().stream()
        .filter(this::isAlias)
        .filter(each -> balanced.contains(each) || !isOtherNode(each, view.leaderId()))
        .forEach(routes::add);
    return routes;
  }
}
