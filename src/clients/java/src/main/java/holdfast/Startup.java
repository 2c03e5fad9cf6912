package holdfast;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;

/** Brings a new client to a leader. It blocks, and is called without the mutex. */
final class Startup {
  private static final int SURVEY_MS = 1_000;

  private Startup() {}

  /** Closes the client if it fails. {@code wantedId} may be null. */
  static void run(ClientState state, Dialer dialer, List<Address> endpoints, String wantedId) {
    try {
      state.start();
      Router router = state.router;
      state.call(listener -> router.home().ask(Wire.ping(), Call.Kind.READ, listener));
      if (state.scheduler.get(router::isSharded)) {
        state.call(listener -> router.load(router.home(), listener));
      }
      if (wantedId == null) {
        survey(state, dialer, endpoints);
      } else if (!state.scheduler.get(() -> router.hasCluster(wantedId))) {
        throw HoldfastException.badRequest("the endpoints are not of the cluster " + wantedId);
      }
    } catch (RuntimeException | Error failure) {
      state.close(0);
      throw failure;
    }
  }

  /** Two programs with endpoints of two clusters could each get the same lock from another one. */
  private static void survey(ClientState state, Dialer dialer, List<Address> endpoints) {
    if (endpoints.size() < 2) {
      return;
    }
    Map<Address, String> ids = new ConcurrentHashMap<>();
    var asked = new CountDownLatch(endpoints.size());
    for (Address endpoint : endpoints) {
      state.scheduler.threads.start(
          "dial",
          () -> {
            try {
              Dialer.Link link = dialer.dial(endpoint, SURVEY_MS);
              link.close();
              ids.put(endpoint, link.clusterId());
            } catch (Dialer.Fault fault) {
              // It is checked when it is first used.
            } finally {
              asked.countDown();
            }
          });
    }
    Uninterruptibly.await(() -> asked.await(1, SECONDS));
    ids.forEach(
        (endpoint, id) -> {
          if (!state.scheduler.get(() -> state.router.hasCluster(id))) {
            throw HoldfastException.badRequest(
                "the endpoints are of two clusters: %s is of %s, and another is of %s"
                    .formatted(
                        endpoint, id, state.scheduler.get(() -> state.router.home().clusterId)));
          }
        });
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
