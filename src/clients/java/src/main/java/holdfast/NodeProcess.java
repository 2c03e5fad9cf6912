package holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * A node for tests, in a child process with a temporary directory. It ends when its standard input
 * does, so it does not outlive a JVM that is killed.
 */
final class NodeProcess {
  private static final long START_LIMIT = 60 * Clock.SECOND;
  private static final String HOST = "127.0.0.1";

  private final List<String> command;
  private final Path directory = Files.createTempDirectory("holdfast-");
  private final Path log = directory.resolve("node.log");
  private String endpoint;
  private Process process;

  NodeProcess(List<String> command) throws IOException {
    this.command = command;
  }

  String endpoint() {
    return endpoint;
  }

  /** Returns once the node listens. Call {@link #stop} also if this fails. */
  void start() throws IOException, InterruptedException {
    List<String> words = new ArrayList<>(List.of("serve", "--node-id=1", "--bootstrap"));
    words.addAll(List.of("--no-ballast", "--unsafe-storage", "--until-stdin-ends"));
    words.add("--data=" + directory.resolve("data"));
    try (var client = freePort();
        var peer = freePort();
        var http = freePort()) {
      endpoint = addressOf(client);
      words.addAll(List.of("--client=" + endpoint, "--clients=1=" + endpoint));
      words.addAll(List.of("--peer=" + addressOf(peer), "--peers=1=" + addressOf(peer)));
      words.add("--http=" + addressOf(http));
    }
    process = launch(builder(words).redirectOutput(log.toFile()));
    long deadline = Clock.now() + START_LIMIT;
    // The log line proves that the port is this node's, and not that of another process.
    while (!logText().contains("\"serving\"")) {
      if (process.waitFor(20, MILLISECONDS) || Clock.now() >= deadline) {
        throw new IOException("the node did not start; its log is:\n" + logText());
      }
    }
  }

  /** Runs another command of the program against this node. An interrupt is kept for later. */
  void run(String... words) throws IOException {
    ProcessBuilder builder = builder(List.of(words));
    builder.command().add("--endpoints=" + endpoint);
    Process child = launch(builder);
    String output = new String(child.getInputStream().readAllBytes(), UTF_8);
    if (Uninterruptibly.await(child::waitFor) != 0) {
      throw new IOException("holdfast " + String.join(" ", words) + " failed: " + output);
    }
  }

  void stop() throws IOException {
    if (process != null) {
      // The command may be a wrapper, such as npx. The data is deleted, so a kill loses nothing.
      process.descendants().forEach(ProcessHandle::destroyForcibly);
      Uninterruptibly.await(process.destroyForcibly()::waitFor);
    }
    try (var files = Files.walk(directory)) {
      files.sorted(Comparator.reverseOrder()).map(Path::toFile).forEach(File::delete);
    }
  }

  private ProcessBuilder builder(List<String> words) {
    var builder = new ProcessBuilder(new ArrayList<>(command)).redirectErrorStream(true);
    builder.command().addAll(words);
    // The application's variables are not meant for this node.
    builder.environment().keySet().removeIf(name -> name.matches("(HOLDFAST|OTEL)_.*"));
    return builder;
  }

  private Process launch(ProcessBuilder builder) throws IOException {
    try {
      return builder.start();
    } catch (IOException failure) {
      String advice = "; put holdfast on the PATH, or give its command to HoldfastExtension";
      throw new IOException(failure.getMessage() + advice, failure);
    }
  }

  private String logText() throws IOException {
    return new String(Files.readAllBytes(log), UTF_8);
  }

  private static ServerSocket freePort() throws IOException {
    return new ServerSocket(0, 1, InetAddress.getAllByName(HOST)[0]);
  }

  private static String addressOf(ServerSocket socket) {
    return HOST + ":" + socket.getLocalPort();
  }
}
