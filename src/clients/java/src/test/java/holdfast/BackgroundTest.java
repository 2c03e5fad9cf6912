package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** A client that connects in the background, and the check of its connection. */
class BackgroundTest extends Site {
  private static final Duration BRIEFLY = Duration.ofMillis(1);

  @Test
  void callsFailOrWaitAsInAnyOutageUntilTheClusterAnswers() throws Exception {
    Relay relay = keep(new Relay());
    relay.cut();
    HoldfastClient hasty = keep(relay.builder().timeout(BRIEFLY).connectInBackground());
    assertCode("NO_QUORUM", () -> hasty.tryAcquire(name));
    assertCode("NO_QUORUM", () -> hasty.get(name));
    assertCode("NO_QUORUM", () -> hasty.observe(name));
    assertCode("NO_QUORUM", hasty::clusterId);
    var waiter = inThread(() -> assertCode("SHUTTING_DOWN", hasty.lock(name)::lock));
    hasty.close();
    waiter.get();
    assertCode("SHUTTING_DOWN", () -> hasty.ping(PATIENCE));

    HoldfastClient own = keep(relay.builder().connectInBackground());
    var standby = own.acquireAsync(name, LONG.withWait(LockOptions.FOREVER));
    assertCode("NO_QUORUM", () -> own.ping(BRIEFLY));
    relay.heal();
    standby.get().release();
    assertEquals(client.clusterId(), own.clusterId());
  }

  @Test
  void aPingFollowsTheConnectionOfAnIdleClient() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient own = connect(relay.builder());
    own.ping(PATIENCE);
    relay.cut();
    assertCode("NO_QUORUM", () -> own.ping(BRIEFLY));
    relay.heal();
    own.ping(PATIENCE);
  }

  @Test
  void noCallReachesAnotherClusterThanTheOneThatWasAskedFor() {
    for (String endpoints : List.of(NODE, given("SHARDS"))) {
      HoldfastClient own = keep(builder(endpoints).clusterId("0".repeat(32)).connectInBackground());
      assertCode("BAD_REQUEST", own.lock(name)::lock);
      assertCode("BAD_REQUEST", () -> own.watch(name));
      assertCode("BAD_REQUEST", () -> own.ping(BRIEFLY));
    }
  }
}
