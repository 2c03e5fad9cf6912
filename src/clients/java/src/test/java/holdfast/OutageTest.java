package holdfast;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Whatever waits for an unreachable cluster says so, and ends if that cluster was replaced. */
class OutageTest extends Site {
  private static final Duration TIMEOUT_AND_MORE = PATIENCE.plusSeconds(1);

  private final Warnings warnings = keep(new Warnings());

  @Test
  void everyUnlimitedCallEndsAtAnotherCluster() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient own = connect(relay.builder());
    Lease held = rival.acquire(name, LONG);
    var leaders = own.observe(name);
    leaders.next();
    List<Executable> calls =
        List.of(
            own.lock(name)::lock,
            () -> own.lead(name, "me", LONG, term -> null),
            own.watch(prefix + "quiet")::next,
            leaders::next);
    var tasks =
        calls.stream().map(call -> inThread(() -> assertCode("BAD_REQUEST", call))).toList();
    untilQueued(2);
    relay.moveTo(given("SHARDS"));
    until(
        "the calls to end",
        () -> {
          outlast(own, TIMEOUT_AND_MORE);
          return tasks.stream().allMatch(task -> task.result().isDone());
        });
    for (var task : tasks) {
      assertTrue(task.get().getMessage().contains("create a new client"));
    }
    relay.moveTo(NODE);
    held.release();
    assertTrue(own.acquire(name, LONG).isHeld(), "the client's own cluster is back");
  }

  @Test
  void oneForeignEndpointBesideASilentOneIsAnOutageWithAWarning() throws Exception {
    Relay first = keep(new Relay());
    Relay second = keep(new Relay());
    HoldfastClient own = connect(first.builder().endpoints(first.endpoint(), second.endpoint()));
    first.cut();
    second.cut();
    var standby = own.acquireAsync(name, LONG.withWait(LockOptions.FOREVER));
    untilWarned(own, first.endpoint());
    first.moveTo(given("SHARDS"));
    untilWarned(own, first.endpoint() + ": it is of the cluster");
    second.heal();
    assertTrue(standby.get().isHeld());
  }

  private void untilWarned(HoldfastClient own, String cause) throws Exception {
    until(
        "the warning " + cause,
        () -> {
          outlast(own, TIMEOUT_AND_MORE);
          return warnings.count("still waiting", cause) > 0;
        });
  }

  @Test
  void aBriefForeignAnswerAfterALongOutageIsNoReplacement() throws Exception {
    Relay relay = keep(new Relay());
    ClientState state = connect(relay.builder()).state;
    relay.cut();
    Shard home = state.router.home();
    until("the outage", () -> state.scheduler.get(() -> home.leader == null));
    var nodes = new ForeignNodes();
    long before = Clock.now();
    nodes.onForeign(home.nodes.endpoints().get(0), false);
    long timeout = Clock.SECOND;
    assertFalse(nodes.haveReplaced(home, List.of(home), before, timeout));
    assertTrue(nodes.haveReplaced(home, List.of(home), Clock.now() + timeout, timeout));
  }
}
