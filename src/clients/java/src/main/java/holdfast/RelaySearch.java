package holdfast;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/**
 * The part of a {@link Search} that asks followers for a relay. It keeps the link to one follower
 * while the leader is dialled, and uses it if the leader's address fails or stays silent.
 */
final class RelaySearch {
  private static final long CHECK_INTERVAL = 100 * Clock.MS;
  private static final long PATIENCE = 500 * Clock.MS;

  private final Search search;
  private final Dials dials;
  private final long patience;

  // Both go by node ids, because a load balancer has many nodes at one address.
  private final Set<Long> asking = new HashSet<>();
  private final Map<Long, Integer> refusals = new HashMap<>();

  private Link follower;

  /** Why the newest request for a relay has failed, or null. */
  String failure;

  RelaySearch(Search search, Dials dials, boolean isOutside) {
    this.search = search;
    this.dials = dials;
    patience = isOutside ? CHECK_INTERVAL : PATIENCE;
  }

  /** Keeps or closes a link to a node that does not lead. */
  void offer(Link link) {
    if (link.isRelayed() || !link.canRelay() || asking.contains(link.nodeId())) {
      link.close();
    } else if (follower == null) {
      follower = link;
      dials.after(CHECK_INTERVAL, this::check);
    } else if (isBetter(link)) {
      follower.close();
      follower = link;
    } else {
      link.close();
    }
  }

  private boolean isBetter(Link link) {
    return link.view().term() == follower.view().term()
        ? refusals.getOrDefault(link.nodeId(), 0) < refusals.getOrDefault(follower.nodeId(), 0)
        : link.view().term() > follower.view().term();
  }

  private void check() {
    Link link = follower;
    long silence = search.silenceOfLeader(link.view());
    // A connection with TLS and hello takes three round trips.
    if (silence >= patience + 3 * link.channel().roundTrip) {
      follower = null;
      ask(link);
    } else if (silence > 0) {
      dials.after(CHECK_INTERVAL / 2, this::check);
    } else {
      follower = null;
      link.close();
    }
  }

  private void ask(Link link) {
    asking.add(link.nodeId());
    dials.relay(
        link,
        relayed -> {
          asking.remove(link.nodeId());
          search.onLink(relayed);
        },
        fault -> {
          asking.remove(link.nodeId());
          refusals.merge(link.nodeId(), 1, Integer::sum);
          failure = "a relay through " + link.address() + ": " + fault.getMessage();
        });
  }
}
