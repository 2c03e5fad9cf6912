package holdfast;

import holdfast.Dialer.Fault;
import holdfast.Dialer.Kind;
import holdfast.Dialer.Link;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Looks for the leader of one shard, in rounds over all its addresses. Attempts overlap, so a
 * silent node delays the search only by STAGGER.
 */
final class Search {
  private static final long STAGGER = 100 * Clock.MS;

  private final Scheduler scheduler;
  private final Dialer dialer;
  private final Shard shard;
  private final List<Address> given;
  private List<Address> listed = List.of();
  private List<Address> members = List.of();
  private final Deque<Address> round = new ArrayDeque<>();
  private final Set<Address> tried = new HashSet<>();
  private final Set<Address> dialing = new HashSet<>();
  private final Map<Address, Fault> faults = new LinkedHashMap<>();
  private boolean isRunning;
  private long refusedSince = Clock.NEVER;

  /** Only the newest timer counts. */
  private long step;

  /** The searches and rounds since the last successful reply. */
  int failures;

  Search(Scheduler scheduler, Dialer dialer, Shard shard, List<Address> given) {
    this.scheduler = scheduler;
    this.dialer = dialer;
    this.shard = shard;
    this.given = given;
  }

  /** Takes the addresses that the shard map has. */
  void list(List<Address> addresses) {
    listed = addresses;
  }

  Set<Address> addresses() {
    Set<Address> all = new LinkedHashSet<>(members);
    all.addAll(given);
    all.addAll(listed);
    return all;
  }

  /** The addresses that the program has given, or else those in the shard map. */
  List<Address> endpoints() {
    return given.isEmpty() ? listed : given;
  }

  boolean isMember(Address address) {
    return members.contains(address) || listed.contains(address);
  }

  /** {@code hint} may be null. Only a first one is followed at once, as two nodes may disagree. */
  void start(Address hint) {
    if (isRunning) {
      return;
    }
    isRunning = true;
    faults.clear();
    refusedSince = Clock.NEVER;
    beginRound();
    if (hint != null) {
      round.addFirst(hint);
    }
    if (failures++ == 0) {
      next();
    } else {
      nextAfter(Clock.backoff(failures - 2));
    }
  }

  void stop() {
    isRunning = false;
    step++;
  }

  private void beginRound() {
    round.clear();
    tried.clear();
    round.addAll(addresses());
  }

  private void nextAfter(long delay) {
    long own = ++step;
    scheduler.after(
        delay,
        () -> {
          if (own == step) {
            next();
          }
        });
  }

  private void next() {
    if (!shard.isWanted()) {
      stop();
      return;
    }
    while (!round.isEmpty()) {
      Address address = round.poll();
      if (tried.add(address) && dialing.add(address)) {
        nextAfter(STAGGER);
        int timeoutMs = 2_000 << Math.min(failures / 8, 2);
        try {
          scheduler.threads.start("dial", () -> dial(address, timeoutMs));
        } catch (OutOfMemoryError noThread) {
          dialing.remove(address);
        }
        return;
      }
    }
    beginRound();
    nextAfter(Clock.backoff(failures++));
    shard.onRoundFailed();
  }

  private void dial(Address address, int timeoutMs) {
    try {
      Link link = dialer.dial(address, timeoutMs);
      scheduler.run(() -> onLink(link));
    } catch (Fault fault) {
      scheduler.run(
          () -> {
            shard.router.foreignNodes.onUnknown(address);
            onFault(address, fault);
          });
    } finally {
      scheduler.run(() -> dialing.remove(address));
    }
  }

  private void onLink(Link link) {
    shard.router.onLink(link);
    boolean isOurs = shard.admits(link);
    if (isOurs && isRunning) {
      members = link.members();
      if (link.isLeader()) {
        dialer.wasAccepted = true;
        stop();
        members.forEach(member -> dialer.names.learn(member.host()));
        shard.onLeader(link);
        return;
      } else if (link.knowsLeader() && !members.isEmpty()) {
        round.addFirst(members.get(0));
      }
    }
    link.close();
    String passing = "it does not lead, and knows no leader that answers";
    onFault(link.address(), isOurs ? new Fault(Kind.PASSING, passing) : foreign(link));
  }

  private Fault foreign(Link link) {
    String reason = "it is of the cluster " + link.clusterId() + ", and not of this client's";
    return shard.clusterId == null
        ? new Fault(Kind.REFUSED, "BAD_REQUEST", reason)
        : new Fault(
            Kind.FOREIGN,
            reason
                + (link.hasShards()
                    ? "; a restored shard needs holdfast shard rejoin"
                    : "; if that was replaced or restored, create a new client"));
  }

  private void onFault(Address address, Fault fault) {
    if (!isRunning) {
      return;
    }
    faults.put(address, fault);
    refusedSince = refusal() == null ? Clock.NEVER : Math.min(refusedSince, Clock.now());
    scheduler.callbacks.debug(address + ": " + fault.getMessage());
    if (!tried.isEmpty()) {
      next();
    }
  }

  /** The fault of the nodes, if all that answer refuse this client. */
  private Fault refusal() {
    if (faults.values().stream().anyMatch(each -> each.kind == Kind.PASSING)) {
      return null;
    }
    return faults.values().stream().filter(f -> f.kind == Kind.REFUSED).findAny().orElse(null);
  }

  /** A credential that has worked before and can change gets the timeout to be replaced. */
  boolean isHopeless(long now) {
    long grace = dialer.wasAccepted && dialer.credentials.canChange ? scheduler.timeout : 0;
    return isRunning && now - grace >= refusedSince && faults.keySet().containsAll(addresses());
  }

  /** It changes only if the causes do, and not with their order or wording. */
  String kindOfFailure() {
    return faults.values().stream()
        .map(fault -> fault.kind)
        .distinct()
        .sorted()
        .toList()
        .toString();
  }

  HoldfastException failure(boolean isInDoubt, boolean isReplaced) {
    String reasons =
        addresses().stream()
            .map(
                at ->
                    at
                        + ": "
                        + (faults.containsKey(at) ? faults.get(at).getMessage() : "no answer"))
            .collect(Collectors.joining("; "));
    if (isReplaced) {
      return HoldfastException.of(
          "BAD_REQUEST",
          "the endpoints are now of another cluster, so create a new client; " + reasons,
          isInDoubt);
    }
    Fault refusal = refusal();
    String code = refusal == null ? "NO_QUORUM" : refusal.code;
    boolean isUnknown = isInDoubt && code.equals("NO_QUORUM");
    String what = refusal == null ? "no leader was reached; " : "the connection was not accepted; ";
    return HoldfastException.of(isUnknown ? "UNKNOWN_OUTCOME" : code, what + reasons, isInDoubt);
  }
}
