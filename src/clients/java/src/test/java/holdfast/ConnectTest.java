package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

class ConnectTest extends Site {
  private static final String SECURED = given("TLS_NODE");
  private static final Path CA = Path.of(given("CA_FILE"));

  @Test
  void theEnvironmentHasTheEndpointsAndTheCa() {
    HoldfastClient.Builder builder = HoldfastClient.builder().timeout(PATIENCE);
    builder.environment =
        Map.of(
            "HOLDFAST_ENDPOINTS",
            " " + SECURED + ", ",
            "HOLDFAST_TLS_CA",
            CA.toString(),
            "HOLDFAST_AUTH_TOKEN",
            "");
    assertTrue(connect(builder).tryAcquire(name).isPresent());
  }

  @Test
  void theCertificateMustHaveTheNameOfTheHost() {
    HoldfastClient.Builder builder =
        builder("other.invalid:" + Address.parse(SECURED).orElseThrow().port()).caFile(CA);
    builder.resolver = host -> new InetAddress[] {InetAddress.getLoopbackAddress()};
    assertMessage("other.invalid found", "NO_QUORUM", builder::connect);
  }

  @Test
  void tlsAtOneEndNamesItsCause() {
    assertMessage("only TLS", "NO_QUORUM", builder(SECURED)::connect);
    assertMessage("was not accepted", "NO_QUORUM", builder(SECURED)::connect);
    assertMessage("TLS", "NO_QUORUM", builder(NODE).caFile(CA)::connect);
  }

  @Test
  void aTokenGoesInPlainTextOnlyToLoopback() {
    HoldfastClient.Builder builder = builder("far.invalid:1").token("secret");
    builder.resolver = host -> new InetAddress[] {InetAddress.getByAddress(new byte[4])};
    assertMessage("plain text", "BAD_REQUEST", builder::connect);
  }

  @Test
  void aClientStaysWithOneCluster() throws Exception {
    String both = NODE + "," + given("SHARDS");
    until("both to answer in time", () -> refusalOf(builder(both)).contains("two clusters"));
    assertEquals(
        client.clusterId(), connect(builder(both).clusterId(client.clusterId())).clusterId());
    String other = connect(builder(given("SHARDS"))).clusterId();
    assertEquals(other, connect(builder(both).clusterId(other)).clusterId());
    assertMessage("cluster", "BAD_REQUEST", builder(NODE).clusterId(other)::connect);
  }

  @Test
  void eachShardIsReachedThroughItsOwnTunnel() throws Exception {
    holdfast(given("SHARDS"), "shard", "move", prefix, "--to", "s1");
    Relay toMain = keep(new Relay());
    Relay toSecond = keep(new Relay());
    toMain.moveTo(given("SHARDS"));
    toSecond.moveTo(given("SECOND_SHARD"));
    HoldfastClient own =
        connect(toMain.builder().endpoints(toMain.endpoint(), toSecond.endpoint()));
    assertTrue(own.tryAcquire(name).isPresent());
    assertTrue(own.tryAcquire("main/" + name).isPresent());
  }

  private static String refusalOf(HoldfastClient.Builder builder) {
    try {
      builder.connect().close();
      return "";
    } catch (HoldfastException error) {
      return error.getMessage();
    }
  }

  @Test
  void badArgumentsNeverLookLikeABusyLock() {
    List<Executable> calls =
        List.of(
            () -> HoldfastClient.builder().ignoreEnvironment().connect(),
            () -> builder("http://127.0.0.1:1"),
            () -> builder("127.0.0.1"),
            () -> builder(" , "),
            () -> builder(NODE).timeout(Duration.ZERO),
            () -> builder(NODE).token("two words").connect(),
            () -> builder(NODE).tokenFile(CA.resolve("absent")).connect(),
            () -> builder(NODE).certificate(CA, CA).connect(),
            () -> client.tryAcquire(null),
            () -> client.tryAcquire(name, null),
            () -> client.tryAcquire(name, LONG.withWait(PATIENCE)),
            () -> client.tryAcquire(name, LONG.withTtl(Duration.ofMillis(100))),
            () -> client.namespace(prefix).tryAcquire(""),
            () -> client.acquireAll(List.of(name, name), LONG),
            () -> client.lock(name, LONG.withShared()),
            () -> client.lock(name, LONG.withWait(PATIENCE)),
            () -> client.lock(name, LONG.withInterruptOnLoss()),
            () -> client.acquire(name, LONG.withInterruptOnLoss()),
            () -> builder(SECURED).certificate(CA, CA.resolveSibling("node-1.key")).connect(),
            () -> client.elect(name, "me", LONG.withShared()),
            () -> client.withLock(name, LONG, null),
            () -> LONG.withShared().withPermits(1, 2),
            () -> LONG.withPermits(1, 2).withShared(),
            () -> LONG.withMaxHold(Duration.ofSeconds(1)).withMinHold(PATIENCE),
            () -> LONG.withTtl(LockOptions.FOREVER));
    calls.forEach(call -> assertCode("BAD_REQUEST", call));
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  private static void assertMessage(String part, String code, Executable call) {
    String message = assertCode(code, call).getMessage();
    assertTrue(message.contains(part), message);
  }
}
