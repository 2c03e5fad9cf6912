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

  /** Closes the engine if it fails. {@code wantedId} may be null. */
  static void run(Engine engine, Dialer dialer, List<Address> endpoints, String wantedId) {
    try {
      engine.start();
      Router router = engine.router;
      engine.call(listener -> router.home().ask(Wire.ping(), Call.Kind.READ, listener));
      if (engine.core.get(router::isSharded)) {
        engine.call(listener -> router.load(router.home(), listener));
      }
      if (wantedId == null) {
        survey(engine, dialer, endpoints);
      } else if (!engine.core.get(() -> router.hasCluster(wantedId))) {
        throw HoldfastException.badRequest("the endpoints are not of the cluster " + wantedId);
      }
    } catch (RuntimeException | Error failure) {
      engine.close(0);
      throw failure;
    }
  }

  /** Two programs with endpoints of two clusters could each get the same lock from another one. */
  private static void survey(Engine engine, Dialer dialer, List<Address> endpoints) {
    if (endpoints.size() < 2) {
      return;
    }
    Map<Address, String> ids = new ConcurrentHashMap<>();
    var asked = new CountDownLatch(endpoints.size());
    for (Address endpoint : endpoints) {
      engine.core.threads.start(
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
    Waiting.uninterruptibly(() -> asked.await(1, SECONDS));
    ids.forEach(
        (endpoint, id) -> {
          if (!engine.core.get(() -> engine.router.hasCluster(id))) {
            throw HoldfastException.badRequest(
                "the endpoints are of two clusters: %s is of %s, and another is of %s"
                    .formatted(
                        endpoint, id, engine.core.get(() -> engine.router.home().clusterId)));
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
