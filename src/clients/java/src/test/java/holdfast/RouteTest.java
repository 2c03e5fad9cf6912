package holdfast;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** A client that reaches the nodes of a cluster only through proxies, which fail in turn. */
class RouteTest extends Site {

  /** Two nils, a term, and a key: a node id, a dot and 32 digits. */
  private static final Pattern END_OF_HELLO =
      Pattern.compile("\\xc0\\xc0[\\x01-\\x7f](\\xd9)\\x22\\d\\.[0-9a-f]{32}");

  // The position of a field in a reply to hello, counted from its key.
  private static final int EXPIRES_IN_MS = 3;

  private final List<Address> leaderFirst =
      connectionOf(connect(builder(given("THREE_NODES")))).link.view().addresses();
  private final Relay toLeader = keep(new Relay());
  private final Relay toFollower = keep(new Relay());

  RouteTest() throws Exception {
    toLeader.moveTo(leaderFirst.get(0).toString());
    toFollower.moveTo(leaderFirst.get(1).toString());
  }

  private static Connection connectionOf(HoldfastClient own) throws Exception {
    Connection[] found = {null};
    until(
        "a leader",
        () -> {
          found[0] = own.state.scheduler.get(() -> own.state.router.home().leader);
          return found[0] != null;
        });
    return found[0];
  }

  private HoldfastClient connectDirectly() throws Exception {
    HoldfastClient own =
        connect(toLeader.builder().endpoints(toLeader.endpoint(), toFollower.endpoint()));
    until("a direct connection", () -> !connectionOf(own).link.isRelayed());
    return own;
  }

  /** Probes an idle connection, which no timeout ends, and returns the link that replaces it. */
  private static Link probe(HoldfastClient own) throws Exception {
    Connection old = connectionOf(own);
    until(
        "a move",
        () ->
            own.state.scheduler.get(
                () -> {
                  Shard home = own.state.router.home();
                  home.seek();
                  if (home.leader == old && !old.isProbing()) {
                    old.startProbe();
                  }
                  return home.leader != old && home.leader != null;
                }));
    return connectionOf(own).link;
  }

  private static UnaryOperator<byte[]> inHello(int fromEnd, byte value) {
    return body -> {
      // After a stall, the reply to a ping can follow in the same frame.
      Matcher end = END_OF_HELLO.matcher(new String(body, ISO_8859_1));
      while (end.find()) {
        body[end.start(1) - fromEnd] = value;
      }
      return body;
    };
  }

  @Test
  void aProbeFollowsAHigherTerm() throws Exception {
    HoldfastClient own = connectDirectly();
    View old = connectionOf(own).link.view();
    toLeader.losesReplies = true;
    String next = String.valueOf(old.leaderId() % 3 + 1);
    runCli(List.of("transfer", next), "--endpoints", given("THREE_NODES"), "--timeout", "60s");
    assertTrue(probe(own).view().term() > old.term());
  }

  @Test
  void aProbeFindsARelayAndTheClientGoesDirectAgain() throws Exception {
    HoldfastClient own = connectDirectly();
    toLeader.losesReplies = true;
    assertTrue(probe(own).isRelayed());
    Lease lease = own.acquire(name, LONG);
    toLeader.heal();
    until("a direct connection", () -> !connectionOf(own).link.isRelayed());
    lease.verify();
    until("the follower's connections to close", () -> toFollower.openSockets() == 0);
  }

  @Test
  void aProbeReplacesADeadConnectionToTheOnlyNodeInReach() throws Exception {
    assertFalse(probe(connect(toLeader.builder())).isRelayed());
    assertTrue(probe(connect(toFollower.builder())).isRelayed());
  }

  @Test
  void aConnectionThatHasGoneSilentMakesRoomUnderAQuota() throws Exception {
    Relay route = keep(new Relay());
    route.source = InetAddress.getByAddress(new byte[] {127, 0, 0, 77});
    holdfast(NODE, "quota", "set", "address", "127.0.0.77", "--connections", "1");
    HoldfastClient own = connect(route.builder());
    Lease lease = own.acquire(name, LONG);
    route.dropOpenConnections();
    lease.verify();
    assertTrue(route.connections.get() > 1);
  }

  @Test
  void closeEndsAProbe() throws Exception {
    HoldfastClient own = connectDirectly();
    toLeader.losesReplies = true;
    int before = toFollower.connections.get();
    own.state.scheduler.run(connectionOf(own)::startProbe);
    until("a question to the follower", () -> toFollower.connections.get() > before);
    own.close();
    until("no connection", () -> toLeader.openSockets() + toFollower.openSockets() == 0);
  }

  @Test
  void aTokenIsRenewedOverARelay() throws Exception {
    toFollower.edit = inHello(EXPIRES_IN_MS, (byte) 1);
    var renewals = new AtomicInteger();
    HoldfastClient.Builder builder = toFollower.builder();
    builder.tokenSupplier(
        () -> {
          renewals.addAndGet(Thread.currentThread().getName().equals("holdfast-token") ? 1 : 0);
          return "token";
        });
    Warnings warnings = keep(new Warnings());
    HoldfastClient own = connect(builder);
    until("three renewals", () -> renewals.get() >= 3);
    assertTrue(connectionOf(own).link.isRelayed());
    assertEquals(0, warnings.count("not renewed"));
  }

  @Test
  void aSilentAddressOfAHostDoesNotHoldUpItsOthers() throws Exception {
    InetAddress silent = InetAddress.getByAddress(new byte[] {127, 0, 0, 2});
    Address address = Address.parse(toLeader.endpoint()).orElseThrow();
    keep(new ServerSocket(address.port(), 1, silent));
    Scheduler scheduler = client.state.scheduler;
    InetAddress[] ips = {silent, InetAddress.getLoopbackAddress()};
    var names = new HostNames(scheduler.threads, host -> ips);
    var none = new Credentials(scheduler, null, null, null, false, false);
    Dialer dialer = new Dialer(scheduler.threads, none, names, "test");
    Link link = dialer.dial(address, 600_000, new Sockets(), null);
    link.close();
    assertTrue(link.isLeader());
  }
}
