package holdfast;

import holdfast.Dialer.Fault;
import holdfast.Dialer.Kind;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Looks for the leader of one shard, in rounds over all its addresses. Attempts overlap, so a
 * silent node delays the search only by STAGGER.
 */
final class Search {
  private static final long STAGGER = 100 * Clock.MS;

  /**
   * A load balancer may have chosen a silent node, so an alias is dialled again after this time.
   */
  private static final long REDIAL = 500 * Clock.MS;

  /** An attempt that is this old may have failed to report its end, because the heap was full. */
  private static final long DIAL_LOST = 10 * Clock.SECOND;

  private final Scheduler scheduler;
  private final Dialer dialer;
  private final Shard shard;
  private final Nodes nodes;
  private final Deque<Address> round = new ArrayDeque<>();
  private final Set<Address> tried = new HashSet<>();

  /** When the newest open attempt at each address began. */
  private final Map<Address, Long> dialing = new HashMap<>();

  private final Map<Address, Fault> faults = new LinkedHashMap<>();
  private Dials dials;
  private RelaySearch relays;
  private boolean isRunning;
  private long refusedSince = Clock.NEVER;

  /** Only the newest timer counts. */
  private long step;

  private long stepAt;

  /** The searches and rounds since the last successful reply. */
  int failures;

  Search(Scheduler scheduler, Dialer dialer, Shard shard, Nodes nodes) {
    this.scheduler = scheduler;
    this.dialer = dialer;
    this.shard = shard;
    this.nodes = nodes;
    dials = new Dials(scheduler, dialer);
    relays = new RelaySearch(this, dials, false);
  }

  /** {@code hint} may be null. Only a first one is followed at once, as two nodes may disagree. */
  void start(Address hint) {
    if (isRunning) {
      return;
    }
    isRunning = true;
    faults.clear();
    relays.failure = null;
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

  /** Goes on if a full heap has ended a step before it could set the next timer. */
  void revive(long now) {
    if (isRunning && now - stepAt > Clock.SECOND) {
      nextAfter(0);
    }
  }

  /** The node may still count this link, because its close may not arrive. */
  void replace(Link closed) {
    dials.replaces = closed.key();
  }

  /** Ends all attempts. {@code isOutside} makes the next search ask for a relay sooner. */
  void stop(boolean isOutside) {
    pause();
    dials.close();
    dialing.clear();
    dials = new Dials(scheduler, dialer);
    relays = new RelaySearch(this, dials, isOutside);
  }

  /** Open attempts go on, because on a slow link they may serve the next call. */
  private void pause() {
    isRunning = false;
    step++;
  }

  private void beginRound() {
    round.clear();
    tried.clear();
    round.addAll(nodes.bestFirst());
  }

  private void nextAfter(long delay) {
    long own = ++step;
    stepAt = Clock.now() + delay;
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
      pause();
      return;
    }
    while (!round.isEmpty()) {
      Address address = round.poll();
      if (tried.add(address) && mayDial(address)) {
        nextAfter(STAGGER);
        dial(address);
        return;
      }
    }
    beginRound();
    nextAfter(Clock.backoff(failures++));
    shard.onRoundFailed();
  }

  private boolean mayDial(Address address) {
    Long since = dialing.get(address);
    long patience = nodes.isAlias(address) ? REDIAL : DIAL_LOST;
    return since == null || Clock.now() - since >= patience << slowdown();
  }

  /** How often the timeouts are doubled, in case the link is only slow. */
  private int slowdown() {
    return Math.min(failures / 8, 2);
  }

  private void dial(Address address) {
    long began = Clock.now();
    dialing.put(address, began);
    nodes.onAsked(address);
    dials.timeoutMs = Dialer.TIMEOUT_MS << slowdown();
    dials.dial(
        address,
        link -> {
          dialing.remove(address, began);
          onLink(link);
        },
        fault -> {
          dialing.remove(address, began);
          shard.router.foreignNodes.onUnknown(address);
          onFault(address, fault);
        });
  }

  /**
   * How long the leader's address has been silent: NEVER if it failed, and 0 if it is not asked.
   */
  long silenceOfLeader(View view) {
    Address address = view.leaderAddress().orElse(null);
    Fault fault = faults.get(address);
    if (!isRunning) {
      return 0;
    } else if (address == null
        || (fault != null
            && (fault.kind != Kind.PASSING || nodes.isOtherNode(address, view.leaderId())))) {
      return Clock.NEVER;
    }
    return dialing.containsKey(address) ? Clock.now() - dialing.get(address) : 0;
  }

  void onLink(Link link) {
    shard.router.onLink(link);
    boolean isOurs = shard.admits(link);
    if (!isOurs) {
      nodes.onForeign(link.address());
    }
    if (!isOurs || !isRunning) {
      link.close();
    } else if (link.isLeader()) {
      shard.onLeader(dials.keep(link));
      return;
    } else {
      nodes.learnMembers(link.view());
      nodes.onAnswer(link);
      link.view().leaderAddress().ifPresent(round::addFirst);
      relays.offer(link);
    }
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

  /** The fault of the nodes, if all that answer refuse this client, or if all are too old. */
  private Fault refusal() {
    if (faults.values().stream().anyMatch(each -> each.kind == Kind.PASSING)) {
      return null;
    } else if (faults.values().stream().allMatch(each -> each.kind == Kind.TOO_OLD)) {
      return faults.values().stream().findAny().orElse(null);
    }
    return faults.values().stream().filter(f -> f.kind == Kind.REFUSED).findAny().orElse(null);
  }

  /** A credential that has worked before and can change gets the timeout to be replaced. */
  boolean isHopeless(long now) {
    long grace = dialer.wasAccepted && dialer.credentials.canChange ? scheduler.timeout : 0;
    return isRunning && now - grace >= refusedSince && faults.keySet().containsAll(nodes.all());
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
        nodes.all().stream()
            .map(
                at ->
                    at
                        + ": "
                        + (faults.containsKey(at) ? faults.get(at).getMessage() : "no answer"))
            .collect(
                Collectors.joining("; ", "", relays.failure == null ? "" : "; " + relays.failure));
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
