package holdfast;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Runs a real node for tests, with the {@code holdfast} command. It needs JUnit 5 or 6.
 *
 * <p>Put it in a field with {@code @RegisterExtension}. The tests of a class share the node of a
 * static field, and each test has its own otherwise.
 */
public final class HoldfastExtension
    implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback, AfterAllCallback {
  private final List<String> command;
  private final List<HoldfastClient> clients = new CopyOnWriteArrayList<>();
  private volatile NodeProcess node;

  /** The class or test that has started the node, and whose end stops it. */
  private volatile ExtensionContext owner;

  /**
   * Makes an extension, which starts nothing yet.
   *
   * @param command the words that run the program, such as a path; by default {@code holdfast}
   */
  public HoldfastExtension(String... command) {
    this.command = command.length == 0 ? List.of("holdfast") : List.of(command);
  }

  /** {@return the node's {@code HOST:PORT}, for code that makes its own client} */
  public String endpoint() {
    return running().endpoint();
  }

  /** {@return a new client, which ignores the HOLDFAST_ variables and closes with the node} */
  public HoldfastClient client() {
    var builder = HoldfastClient.builder().ignoreEnvironment().endpoints(endpoint());
    HoldfastClient client = builder.timeout(Duration.ofMinutes(1)).connect();
    clients.add(client);
    return client;
  }

  /**
   * Forces the release of a lock. The clients of {@link #client()} know of their loss when this
   * returns, and others after a later renewal.
   *
   * @param name the full name of the lock
   * @throws UncheckedIOException if the command fails, as it does for a free lock
   */
  public void revoke(String name) {
    try {
      running().run("admin", "force-release", name, "--any", "--reason=test");
    } catch (IOException failure) {
      throw new UncheckedIOException(failure);
    }
    for (HoldfastClient client : clients) {
      ClientState state = client.state;
      for (Hold hold : state.scheduler.get(() -> List.copyOf(state.holds))) {
        if (hold.names.contains(name)) {
          state.call(listener -> hold.renew(0, null, (reply, loss) -> listener.onEnd(reply, null)));
        }
      }
    }
  }

  @Override
  public void beforeAll(ExtensionContext context) throws IOException, InterruptedException {
    beforeEach(context);
  }

  @Override
  public void beforeEach(ExtensionContext context) throws IOException, InterruptedException {
    if (node == null) {
      node = new NodeProcess(command);
      owner = context;
      node.start();
    }
  }

  @Override
  public void afterEach(ExtensionContext context) throws IOException {
    if (!context.equals(owner)) {
      return;
    }
    NodeProcess ended = node;
    node = null;
    owner = null;
    try {
      clients.forEach(HoldfastClient::releaseAllAndClose);
    } finally {
      clients.clear();
      ended.stop();
    }
  }

  @Override
  public void afterAll(ExtensionContext context) throws IOException {
    afterEach(context);
  }

  private NodeProcess running() {
    NodeProcess own = node;
    if (own == null) {
      throw new IllegalStateException(
          "no node runs; give the field @RegisterExtension, and use it in a test or @BeforeEach");
    }
    return own;
  }
}
