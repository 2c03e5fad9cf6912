package holdfast.conformance;

import static java.nio.charset.StandardCharsets.UTF_8;

import holdfast.Event;
import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import holdfast.Leader;
import holdfast.Lease;
import holdfast.LockOptions;
import holdfast.LockState;
import holdfast.Namespace;
import holdfast.PostgresGuard;
import holdfast.Watch;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.lang.reflect.Method;
import java.net.URI;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** The conformance adapter of the Java client. An instance is one request of the suite. */
public final class Adapter {
  private static final List<String> FEATURES =
      List.of(
          "namespaces",
          "tasks",
          "checked_replays",
          "standby",
          "lead",
          "blocks",
          "proclaims",
          "warnings",
          "callbacks",
          "token_function",
          "threads",
          "full_heap",
          "thread_limit");

  private static final Map<Long, Lease> leases = new ConcurrentHashMap<>();
  private static final Map<Long, CompletableFuture<Lease>> aborts = new ConcurrentHashMap<>();
  private static final CompletableFuture<Object> blocksMayEnd = new CompletableFuture<>();
  private static volatile HoldfastClient client;
  private static volatile Connection database;

  private final Map<?, ?> fields;

  private Adapter(Map<?, ?> fields) {
    this.fields = fields;
  }

  public static void main(String[] args) throws IOException {
    ExecutorService threads = Executors.newCachedThreadPool();
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      Adapter request = new Adapter(Json.parse(line));
      if (request.fields.get("abortable") instanceof Boolean isAsync && isAsync) {
        request.acquireAsync();
      } else if (request.text("op").equals("abort")) {
        request.serve();
      } else {
        threads.execute(request::serve);
      }
    }
    System.exit(0);
  }

  private void serve() {
    try {
      send("result", run());
    } catch (Exception error) {
      fail(error);
    }
  }

  private void acquireAsync() {
    CompletableFuture<Lease> result = view().acquireAsync(list("names").get(0), options());
    aborts.put(number("id"), result);
    var unused =
        result.whenComplete(
            (lease, error) -> {
              if (error == null) {
                send("result", keep(lease));
              } else {
                fail(error);
              }
            });
  }

  private Map<String, ?> run() throws Exception {
    switch (text("op")) {
      case "hello" -> {
        return Map.of("protocol", "binary", "features", FEATURES);
      }
      case "clock" -> {
        Method now = Class.forName("holdfast.Clock").getDeclaredMethod("now");
        now.setAccessible(true);
        return Map.of("clock_ms", (Long) now.invoke(null) / 1_000_000);
      }
      case "acquire" -> {
        return keep(view().acquireAll(list("names"), options()));
      }
      case "elect" -> {
        return keep(view().elect(text("name"), text("value"), options()));
      }
      case "state" -> {
        return Map.of("held", lease().isHeld(), "remaining_ms", lease().remaining().toMillis());
      }
      case "get" -> {
        LockState lock = view().get(text("name"));
        List<Long> tokens = lock.holders().stream().map(LockState.Holder::token).toList();
        return Map.of("name", lock.name(), "tokens", tokens, "waiters", lock.waiters());
      }
      case "spin" -> {
        return Map.of("held_for_ms", spin() / 1_000_000);
      }
      case "guarded" -> {
        return Map.of("value", guarded());
      }
      case "connect" -> connect();
      case "abort" -> aborts.get(number("target")).cancel(false);
      case "proclaim" -> ((holdfast.Leadership) lease()).proclaim(text("value"));
      case "release" -> lease().release();
      case "on_lost" -> {
        var loss = new CompletableFuture<Object>();
        lease().onLost(loss::complete);
        loss.join();
        send("item", Map.of());
      }
      case "hang_on_lost" -> {
        lease().onLost(loss -> tellAndHang());
        tellAndHang();
      }
      case "fill_heap" -> Shortages.fillHeap(null);
      case "refuse_threads" ->
          Shortages.refuseThreads(
              client, Path.of(text("until_file")), () -> send("item", Map.of()));
      case "hang_token" -> Hooks.isTokenHung = true;
      case "warnings" -> Hooks.followWarnings(line -> send("item", Map.of("message", line)));
      case "lead" -> view().lead(text("name"), text("value"), options(), this::work);
      case "block" -> view().withLock(text("name"), blockOptions(), this::block);
      case "end_blocks" -> blocksMayEnd.complete(null);
      case "watch" -> watch();
      case "observe" -> observe();
      case "close" -> close();
      default -> throw new IllegalArgumentException("unknown operation " + text("op"));
    }
    return Map.of();
  }

  private void connect() {
    HoldfastClient.Builder builder =
        HoldfastClient.builder()
            .endpoints(list("endpoints").toArray(String[]::new))
            .timeout(ms("deadline_ms"));
    path("ca_file").ifPresent(builder::caFile);
    if (fields.containsKey("token_function")) {
      builder.tokenSupplier(() -> Hooks.token(Path.of(text("token_file"))));
    } else {
      path("token_file").ifPresent(builder::tokenFile);
    }
    if (fields.containsKey("hung_hook")) {
      builder.onActivity(Hooks::hangUnlessAcquired);
    }
    path("cert_file").ifPresent(cert -> builder.certificate(cert, Path.of(text("key_file"))));
    client = builder.connect();
  }

  private LockOptions options() {
    LockOptions options =
        LockOptions.defaults()
            .withTtl(ms("ttl_ms"))
            .withWait(fields.containsKey("forever") ? LockOptions.FOREVER : ms("wait_ms"))
            .withMinHold(ms("hold_ms_min"))
            .withLockDelay(ms("lock_delay_ms"));
    options = number("hold_ms_max") == 0 ? options : options.withMaxHold(ms("hold_ms_max"));
    options = text("metadata").isEmpty() ? options : options.withMetadata(text("metadata"));
    return switch (text("mode")) {
      case "shared" -> options.withShared();
      case "semaphore" -> options.withPermits((int) number("permits"), (int) number("capacity"));
      default -> options;
    };
  }

  /** Reflection lets this adapter compile with released clients too. */
  private void close() throws ReflectiveOperationException {
    if (fields.get("release_all") instanceof Boolean releasesAll && releasesAll) {
      HoldfastClient.class.getMethod("releaseAllAndClose").invoke(client);
    } else {
      client.close();
    }
  }

  /** A block of the suite is only told of a loss, and ends when the suite says so. */
  private LockOptions blockOptions() throws ReflectiveOperationException {
    return (LockOptions) LockOptions.class.getMethod("withoutInterruptOnLoss").invoke(options());
  }

  private void tellAndHang() {
    send("item", Map.of());
    Hooks.hang();
  }

  private Object work(Lease leadership) throws InterruptedException {
    send("item", Map.of("token", leadership.token()));
    try {
      Thread.sleep(Long.MAX_VALUE);
      return null;
    } finally {
      send("item", Map.of("token", 0));
    }
  }

  private Object block(Lease lease) {
    send("item", Map.of("token", lease.token()));
    lease.onLost(loss -> send("item", Map.of("token", 0)));
    return blocksMayEnd.join();
  }

  private long spin() {
    Lease lease = lease();
    long start = System.nanoTime();
    long heldFor = 0;
    send("item", Map.of());
    for (long elapsed = 0; lease.isHeld(); elapsed = System.nanoTime() - start) {
      heldFor = elapsed;
    }
    return heldFor;
  }

  private void watch() throws InterruptedException {
    try (Watch<Event> watch = view().watch(text("name"), number("revision"))) {
      while (true) {
        Event event = watch.next();
        send("item", Map.of("type", event.type(), "token", event.token(), "name", event.name()));
      }
    }
  }

  private void observe() throws InterruptedException {
    try (Watch<Optional<Leader>> watch = view().observe(text("name"))) {
      while (true) {
        Leader leader = watch.next().orElse(new Leader(0, ""));
        send("item", Map.of("token", leader.token(), "value", leader.value()));
      }
    }
  }

  private String guarded() throws SQLException {
    if (database == null) {
      URI url = URI.create(text("database"));
      String address = "jdbc:postgresql://" + url.getHost() + ":" + url.getPort() + url.getPath();
      database = DriverManager.getConnection(address, url.getUserInfo(), "");
      database.setAutoCommit(false);
    }
    try (Statement statement = database.createStatement()) {
      PostgresGuard.check(database, lease());
      ResultSet rows = statement.executeQuery(text("sql"));
      rows.next();
      String value = rows.getString(1);
      database.commit();
      return value;
    } finally {
      database.rollback();
    }
  }

  private Map<String, ?> keep(Lease lease) {
    leases.put(number("id"), lease);
    return Map.of(
        "token", lease.token(), "names", lease.names(), "relative_names", lease.relativeNames());
  }

  private void fail(Throwable error) {
    String code = error instanceof CancellationException ? "CANCELLED" : "";
    code = error instanceof HoldfastException known ? known.code() : code;
    send("error", Map.of("code", code, "message", error.toString()));
  }

  private void send(String kind, Map<String, ?> body) {
    System.out.println(Json.write(Map.of("id", number("id"), kind, body)));
  }

  private Namespace view() {
    Namespace view = client;
    for (String prefix : list("namespace")) {
      view = view.namespace(prefix);
    }
    return view;
  }

  private Lease lease() {
    return leases.get(number("lease"));
  }

  private String text(String key) {
    return fields.get(key) instanceof String text ? text : "";
  }

  private long number(String key) {
    return fields.get(key) instanceof Long number ? number : 0;
  }

  private Duration ms(String key) {
    return Duration.ofMillis(number(key));
  }

  private Optional<Path> path(String key) {
    return Optional.ofNullable((String) fields.get(key)).map(Path::of);
  }

  private List<String> list(String key) {
    List<?> list = fields.get(key) instanceof List<?> given ? given : List.of();
    return list.stream().map(String.class::cast).toList();
  }
}
