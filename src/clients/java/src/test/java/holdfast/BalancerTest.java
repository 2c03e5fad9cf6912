package holdfast;

import static holdfast.FakeBalancer.SILENT;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.FakeBalancer.Node;
import java.net.InetAddress;
import java.util.Collections;
import org.junit.jupiter.api.Test;

/** Probes through a load balancer. The connection is idle, and no dial of the probe times out. */
class BalancerTest {
  private static void followElectionPast(Node firstChoice) throws Exception {
    try (var balancer = new FakeBalancer()) {
      balancer.choices.addAll(Collections.nCopies(100, new Node(2, 1)));
      try (var client = HoldfastClient.builder().endpoints(balancer.endpoint()).connect()) {
        balancer.choices.clear();
        balancer.choices.add(firstChoice);
        balancer.choices.addAll(Collections.nCopies(100, new Node(3, 3)));
        probeUntilLeft(client.state.scheduler, client.state.router.home());
      }
    }
  }

  private static void probeUntilLeft(Scheduler scheduler, Shard shard) throws Exception {
    var none = new Credentials(scheduler, null, null, null, false, false);
    var names = new HostNames(scheduler.threads, InetAddress::getAllByName);
    var dials = new Dials(scheduler, new Dialer(scheduler.threads, none, names, "test"));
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
}
