package holdfast;

import static holdfast.FakeBalancer.PROBE;
import static holdfast.FakeBalancer.SILENT;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.FakeBalancer.Node;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Probes through a load balancer. The connection is idle, and no dial of the probe times out. */
class BalancerTest {
  private static final List<Node> ELECTED = Collections.nCopies(100, new Node(3, 3));

  /** The client connects at {@code first}. Its probe gets {@code later}, and then silent nodes. */
  private static void moveFrom(Node first, boolean isListed, Node next, List<Node> later)
      throws Exception {
    try (var balancer = new FakeBalancer(first)) {
      try (var client = HoldfastClient.builder().endpoints(balancer.endpoint()).connect()) {
        balancer.choices.add(next);
        balancer.choices.addAll(later);
        Shard shard = client.state.router.home();
        if (isListed) {
          client.state.scheduler.run(() -> shard.nodes.list(shard.nodes.endpoints()));
        }
        probeUntilLeft(client.state.scheduler, shard);
      }
    }
  }

  private static void followElectionPast(Node firstChoice) throws Exception {
    moveFrom(new Node(2, 1), false, firstChoice, ELECTED);
  }

  private static void probeUntilLeft(Scheduler scheduler, Shard shard) throws Exception {
    var none = new Credentials(scheduler, null, null, null, false, false);
    var names = new HostNames(scheduler.threads, InetAddress::getAllByName);
    var dials = new Dials(scheduler, new Dialer(scheduler.threads, none, names, PROBE));
    dials.timeoutMs = 600_000;
    Connection old = scheduler.get(() -> shard.leader);
    scheduler.run(() -> new Probe(shard, old, dials).start());
    try {
      for (int looks = 0; scheduler.get(() -> shard.leader == old); looks++) {
        assertTrue(looks < 6_000, "the probe has not found the new leader");
        Thread.sleep(10);
      }
    } finally {
      scheduler.run(dials::close);
    }
  }

  @Test
  void aProbeDialsAgainIfTheBalancerChoosesASilentNode() throws Exception {
    followElectionPast(SILENT);
  }

  @Test
  void aProbeDialsAgainIfTheBalancerChoosesANodeThatIsCutOff() throws Exception {
    followElectionPast(new Node(2, 0));
  }

  @Test
  void aProbeGoesOnDiallingWhileNoNodeAnswers() throws Exception {
    List<Node> later = new ArrayList<>(Collections.nCopies(6, SILENT));
    later.addAll(ELECTED);
    moveFrom(new Node(2, 1), false, SILENT, later);
  }

  @Test
  void aProbeAsksForTheRelayOnTheLinkThatHasAnswered() throws Exception {
    moveFrom(new Node(2, 1), false, new Node(3, 1), List.of());
  }

  @Test
  void aBalancerThatTheLayoutListsIsAskedToo() throws Exception {
    moveFrom(new Node(1, 1), true, new Node(3, 3), ELECTED);
  }
}
