package holdfast;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;

/**
 * Brings a new client to a leader. It blocks, and is called without the mutex.
 *
 * <p>Invariant: no call of the program is sent before the endpoints have been checked.
 */
final class Startup {
  private static final int SURVEY_MS = 1_000;
  private static final long MEMBER_PATIENCE = 250 * Clock.MS;

  private final ClientState state;
  private final Scheduler scheduler;
  private final Router router;
  private final Dialer dialer;
  private final List<Address> endpoints;
  private final String wantedId;

  /** {@code wantedId} may be null. */
  Startup(ClientState state, List<Address> endpoints, String wantedId) {
    this.state = state;
    this.endpoints = endpoints;
    this.wantedId = wantedId;
    scheduler = state.scheduler;
    router = state.router;
    dialer = state.dialer;
  }

  /** Closes the client if it fails. */
  void run(boolean isInBackground) {
    try {
      state.start();
      if (isInBackground) {
        scheduler.threads.start("connect", this::runUntilReached);
      } else {
        reach();
        check();
      }
    } catch (RuntimeException | Error failure) {
      state.closing.run(0);
      throw failure;
    }
  }

  private void runUntilReached() {
    long began = Clock.now();
    while (!tryToReach(began)) {
      if (state.closing.awaitEnd(Clock.SECOND / 2)) {
        return;
      }
    }
    try {
      check();
    } catch (HoldfastException refusal) {
      scheduler.callbacks.warn("every call will fail: " + refusal.getMessage(), null);
      scheduler.run(() -> router.onChecked(refusal));
    }
  }

  /** Even a refusal can pass, as when the token is created later. Calls fail with it meanwhile. */
  private boolean tryToReach(long began) {
    try {
      reach();
      return true;
    } catch (HoldfastException failure) {
      if (!failure.is("SHUTTING_DOWN")) {
        scheduler.run(() -> router.home().outages.onStalled(began, Clock.now(), () -> failure));
      }
      return false;
    }
  }

  private void reach() {
    state.call(listener -> router.home().ask(Wire.ping(), Call.Kind.READ, listener));
    if (scheduler.get(router::isSharded)) {
      state.call(listener -> router.load(router.home(), listener));
    }
  }

  private void check() {
    if (wantedId == null) {
      survey();
    } else if (!scheduler.get(() -> router.hasCluster(wantedId))) {
      throw HoldfastException.badRequest("the endpoints are not of the cluster " + wantedId);
    }
    scheduler.run(() -> router.onChecked(null));
  }

  /** Two programs with endpoints of two clusters could each get the same lock from another one. */
  private void survey() {
    if (endpoints.size() < 2) {
      return;
    }
    clusterIds()
        .forEach(
            (endpoint, id) -> {
              if (!scheduler.get(() -> router.hasCluster(id))) {
                throw HoldfastException.badRequest(
                    "the endpoints are of two clusters: %s is of %s, and another is of %s"
                        .formatted(endpoint, id, scheduler.get(() -> router.home().clusterId)));
              }
            });
  }

  /**
   * The cluster of each endpoint that answers in time. The others are checked at their first use.
   */
  private Map<Address, String> clusterIds() {
    Map<Address, String> ids = new ConcurrentHashMap<>();
    Map<Address, CountDownLatch> asked = new HashMap<>();
    Sockets sockets = new Sockets();
    try {
      endpoints.forEach(endpoint -> asked.put(endpoint, ask(endpoint, sockets, ids)));
      long began = System.nanoTime();
      asked.forEach(
          (endpoint, done) -> {
            long until = began + scheduler.get(() -> patienceFor(endpoint));
            Uninterruptibly.await(() -> done.await(until - System.nanoTime(), NANOSECONDS));
          });
    } finally {
      sockets.close();
    }
    return ids;
  }

  private CountDownLatch ask(Address endpoint, Sockets sockets, Map<Address, String> ids) {
    var done = new CountDownLatch(1);
    scheduler.threads.start(
        "dial",
        () -> {
          try {
            Link link = dialer.dial(endpoint, SURVEY_MS, sockets, null);
            ids.put(endpoint, link.clusterId());
            scheduler.run(() -> noteAnswer(link));
          } catch (Dialer.Fault fault) {
            // A node that is down does not keep the client from starting.
          } finally {
            done.countDown();
          }
        });
    return done;
  }

  private void noteAnswer(Link link) {
    if (router.home().admits(link)) {
      router.home().nodes.onAnswer(link);
    }
  }

  /** An address that the leader lists as a member's is far more likely down than foreign. */
  private long patienceFor(Address endpoint) {
    Shard home = router.home();
    long most = SURVEY_MS * Clock.MS;
    return home.leader == null || home.nodes.isAlias(endpoint)
        ? most
        : Math.min(most, MEMBER_PATIENCE + 4 * home.leader.stretch());
  }

  /** {@code InetAddress.getLocalHost()} would wait for DNS. */
  static String processName() {
    String host;
    try (InputStream file = new FileInputStream("/proc/sys/kernel/hostname")) {
      host = new String(file.readNBytes(64), US_ASCII);
    } catch (IOException unavailable) {
      host = Objects.requireNonNullElse(System.getenv("COMPUTERNAME"), "java");
    }
    host = host.replaceAll("[^!-~]", "");
    return host.substring(0, Math.min(host.length(), 48)) + " " + ProcessHandle.current().pid();
  }
}
