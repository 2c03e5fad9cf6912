package holdfast;

import static holdfast.HoldfastException.badRequest;

import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;

/**
 * A client of one cluster. Make one for the whole program, and share it between threads.
 *
 * <pre>{@code
 * try (HoldfastClient client = HoldfastClient.connect("10.0.0.1:7401", "10.0.0.2:7401");
 *     Lease lease = client.acquire("reports/daily")) {
 *   store.write(report, lease.token());
 * }
 * }</pre>
 */
public final class HoldfastClient extends Namespace implements AutoCloseable {
  private final long drainTimeout;

  private HoldfastClient(ClientState state, long drainTimeout) {
    super(state, "");
    this.drainTimeout = drainTimeout;
  }

  /**
   * {@return a client with the default settings, which has reached a leader}
   *
   * @param endpoints the {@code HOST:PORT} of each node; without any, HOLDFAST_ENDPOINTS has them
   */
  public static HoldfastClient connect(String... endpoints) {
    Builder builder = builder();
    boolean hasNone = Checks.given("the endpoints", endpoints).length == 0;
    return (hasNone ? builder : builder.endpoints(endpoints)).connect();
  }

  /** {@return the settings of a new client} */
  public static Builder builder() {
    return new Builder();
  }

  /**
   * {@return the id of the cluster, or of the shard that the client reached first}
   *
   * @throws UnavailableException if the client connects in the background, and has not yet
   */
  public String clusterId() {
    return state.scheduler.get(
        () -> {
          Shard home = state.router.home();
          if (!state.router.isChecked) {
            throw home.failure(null).copy();
          }
          return home.clusterId;
        });
  }

  /**
   * Checks that the client reaches a leader with a majority, for a health check. With shards, it
   * asks each one that has granted it a lease, or else the one that it reached first.
   *
   * @param limit how long to try
   * @throws HoldfastException with the present cause if it does not
   */
  public void ping(Duration limit) {
    long deadline =
        Clock.now() + Checks.ms("the limit", limit, Duration.ofMillis(1), Checks.DAY) * Clock.MS;
    for (Shard shard : state.scheduler.get(state.router::inUse)) {
      state.call(listener -> shard.ping(deadline, listener));
    }
  }

  /**
   * Refuses new acquires, ends all waits, and interrupts the work of {@link #lead}. It keeps
   * renewing for the drain timeout while holders finish. The leases that are left are then lost.
   *
   * <p>This frees no lock that the program may still rely on. It waits up to 2 s more for each
   * release, and then interrupts the work of {@link #withLock}, whose lease expires. Any other
   * lease keeps its lock until it is released or expires. So release and resign before you close.
   *
   * <p>If the cluster cannot be reached, this gives up after another 4 s, and the leases expire.
   */
  @Override
  public void close() {
    state.closing.run(drainTimeout);
  }

  /**
   * Closes as {@link #close()} does, but releases the leases of {@link #acquire}, {@link
   * #acquireAsync}, {@link #elect} and the like as unfinished. Call it only when all their work has
   * stopped. Work that the client sees running, such as that of {@link #withLock}, keeps its lock.
   */
  public void releaseAllAndClose() {
    state.closing.releaseAll();
    close();
  }

  /** The settings of a client. A bad one throws a {@link HoldfastException} with BAD_REQUEST. */
  public static final class Builder {
    private List<Address> endpoints;
    private String clusterId;
    private String name;
    private long timeout = 10 * Clock.SECOND;
    private long drainTimeout;
    private Callable<String> token;
    private boolean canTokenChange;
    private Path ca;
    private Path cert;
    private Path key;
    private SSLContext sslContext;
    private boolean allowsPlaintextToken;
    private Consumer<Activity> hook;
    Map<String, String> environment = System.getenv();
    HostNames.Resolver resolver = InetAddress::getAllByName;

    private Builder() {}

    /**
     * {@return this builder} By default, HOLDFAST_ENDPOINTS has the nodes.
     *
     * @param given the {@code HOST:PORT} of each node's client port, which commas may also separate
     */
    public Builder endpoints(String... given) {
      endpoints = addressesOf(Checks.given("the endpoints", given));
      return this;
    }

    /**
     * {@return this builder} By default, the client stays with the cluster that answers first.
     *
     * @param id the 32 hexadecimal digits of the only cluster to use
     */
    public Builder clusterId(String id) {
      if (!Checks.given("the cluster id", id).matches("\\p{XDigit}{32}")) {
        throw badRequest("a cluster id has 32 hexadecimal digits");
      }
      clusterId = id.toLowerCase(Locale.ROOT);
      return this;
    }

    /**
     * {@return this builder} By default, the name is that of the host, and the process id.
     *
     * @param clientName up to 64 bytes by which operators recognize this process
     */
    public Builder name(String clientName) {
      name = Checks.label("the client's name", clientName, 64);
      return this;
    }

    /**
     * {@return this builder}
     *
     * @param limit how long each request is retried, besides its wait; 10 s by default
     */
    public Builder timeout(Duration limit) {
      timeout = Checks.ms("the timeout", limit, Duration.ofMillis(1), Checks.DAY) * Clock.MS;
      return this;
    }

    /**
     * {@return this builder}
     *
     * @param limit how long {@link HoldfastClient#close()} waits for holders; zero by default
     */
    public Builder drainTimeout(Duration limit) {
      drainTimeout = Checks.nanos("the drain timeout", limit);
      return this;
    }

    /**
     * {@return this builder} By default, HOLDFAST_AUTH_TOKEN has the token.
     *
     * @param bearer a bearer token
     */
    public Builder token(String bearer) {
      Checks.given("the token", bearer);
      return tokenFrom(() -> bearer, false);
    }

    /**
     * {@return this builder}
     *
     * @param supplier returns the token for each connection, and before one expires; {@link
     *     #connect()} waits for its first answer, and a later connection uses the last token if it
     *     fails or takes over 300 ms
     */
    public Builder tokenSupplier(Supplier<String> supplier) {
      return tokenFrom(Checks.given("the token supplier", supplier)::get, true);
    }

    /**
     * {@return this builder}
     *
     * @param file has the token, and is read as often as a supplier is called
     */
    public Builder tokenFile(Path file) {
      Checks.given("the token file", file);
      return tokenFrom(() -> Credentials.readToken(file), true);
    }

    /**
     * {@return this builder} This turns TLS on. By default, HOLDFAST_TLS_CA names the file.
     *
     * @param file the CAs to trust, in PEM; it is read again when it changes
     */
    public Builder caFile(Path file) {
      ca = Checks.given("the CA file", file);
      return this;
    }

    /**
     * {@return this builder} This turns TLS on. By default, HOLDFAST_TLS_CERT and HOLDFAST_TLS_KEY
     * name the files.
     *
     * @param certFile a client certificate, in PEM; both files are read again when they change
     * @param keyFile its private key, in PEM and not encrypted
     */
    public Builder certificate(Path certFile, Path keyFile) {
      cert = Checks.given("the certificate file", certFile);
      key = Checks.given("the key file", keyFile);
      return this;
    }

    /**
     * {@return this builder} This turns TLS on. Host names are checked in any case.
     *
     * @param context your own TLS settings, in place of the files
     */
    public Builder sslContext(SSLContext context) {
      sslContext = Checks.given("the SSL context", context);
      return this;
    }

    /** {@return this builder} Without this, a token goes in plain text only to loopback. */
    public Builder allowPlaintextToken() {
      allowsPlaintextToken = true;
      return this;
    }

    /** {@return this builder} The client then reads no environment variable. */
    public Builder ignoreEnvironment() {
      environment = Map.of();
      return this;
    }

    /**
     * {@return this builder}
     *
     * @param listener hears of each activity in one thread of the client; beyond a backlog of
     *     65,536, activities are dropped
     */
    public Builder onActivity(Consumer<Activity> listener) {
      hook = Checks.given("the listener", listener);
      return this;
    }

    /**
     * {@return a client that has reached a leader}
     *
     * @throws UnavailableException if none was reached within the timeout
     */
    public HoldfastClient connect() {
      return start(false);
    }

    /**
     * {@return a client at once, which goes on trying to reach a leader} Until then, its calls wait
     * or fail as in any outage. Bad settings and credentials that cannot be read still throw here.
     */
    public HoldfastClient connectInBackground() {
      return start(true);
    }

    private HoldfastClient start(boolean isInBackground) {
      List<Address> given = endpoints;
      if (given == null && variable("HOLDFAST_ENDPOINTS") == null) {
        throw badRequest("give the endpoints, or set HOLDFAST_ENDPOINTS");
      } else if (given == null) {
        given = addressesOf(variable("HOLDFAST_ENDPOINTS"));
      }
      String own = name == null ? Startup.processName() : name;
      ClientState state =
          new Assembly(own, timeout, credentials(), resolver).make(given, clusterId, hook);
      new Startup(state, given, clusterId).run(isInBackground);
      return new HoldfastClient(state, drainTimeout);
    }

    private Builder tokenFrom(Callable<String> source, boolean canChange) {
      token = source;
      canTokenChange = canChange;
      return this;
    }

    /** A program that gives any credential gets none from the environment. */
    private Function<Scheduler, Credentials> credentials() {
      if (sslContext != null && (ca != null || cert != null)) {
        throw badRequest("give either an SSL context or PEM files");
      }
      boolean hasOwn = token != null || cert != null || sslContext != null;
      String shared = hasOwn ? null : variable("HOLDFAST_AUTH_TOKEN");
      var files =
          new Credentials.TlsFiles(
              ca != null || sslContext != null ? ca : path("HOLDFAST_TLS_CA"),
              hasOwn ? cert : path("HOLDFAST_TLS_CERT"),
              hasOwn ? key : path("HOLDFAST_TLS_KEY"));
      if ((files.cert() == null) != (files.key() == null)) {
        throw badRequest("set both HOLDFAST_TLS_CERT and HOLDFAST_TLS_KEY, or neither");
      }
      // The builder may be changed after this call.
      Callable<String> source = shared == null ? token : () -> shared;
      var tlsFiles = files.ca() == null && files.cert() == null ? null : files;
      SSLContext context = sslContext;
      boolean allowsPlaintext = allowsPlaintextToken;
      boolean canChange = canTokenChange || files.cert() != null;
      return scheduler ->
          new Credentials(scheduler, source, tlsFiles, context, allowsPlaintext, canChange);
    }

    private String variable(String variable) {
      String value = environment.get(variable);
      return value == null || value.isBlank() ? null : value;
    }

    private Path path(String variable) {
      return variable(variable) == null ? null : Path.of(variable(variable));
    }

    private static List<Address> addressesOf(String... given) {
      List<Address> addresses =
          Arrays.stream(given)
              .flatMap(each -> Arrays.stream(Checks.given("an endpoint", each).split("[,\\s]+")))
              .filter(each -> !each.isEmpty())
              .map(Builder::addressOf)
              .distinct()
              .toList();
      if (addresses.isEmpty()) {
        throw badRequest("give at least one endpoint");
      }
      return addresses;
    }

    private static Address addressOf(String text) {
      String advice = "; give the HOST:PORT of a node's client port, such as 10.0.0.1:7401";
      return Address.parse(text)
          .orElseThrow(() -> badRequest("the endpoint is \"" + text + "\"" + advice));
    }
  }
}
