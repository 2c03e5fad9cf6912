package holdfast;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;

/** Resolves a name for each connection, and uses its last answer while DNS fails. No mutex. */
final class HostNames {
  private static final long PATIENCE_MS = 300;

  interface Resolver {
    InetAddress[] resolve(String host) throws UnknownHostException;
  }

  private final Threads threads;
  private final Resolver resolver;
  private final Map<String, List<InetAddress>> answers = new ConcurrentHashMap<>();
  private final Map<String, CompletableFuture<List<InetAddress>>> lookups =
      new ConcurrentHashMap<>();
  private final Map<String, Integer> failures = new ConcurrentHashMap<>();

  HostNames(Threads threads, Resolver resolver) {
    this.threads = threads;
    this.resolver = resolver;
  }

  /** Blocks. The addresses that have failed come last. */
  List<InetAddress> resolve(String host) throws IOException, InterruptedException {
    List<InetAddress> known = answers.get(host);
    List<InetAddress> found;
    try {
      found = lookUp(host).get(known == null ? Long.MAX_VALUE : PATIENCE_MS, MILLISECONDS);
    } catch (ExecutionException | TimeoutException e) {
      if (known == null) {
        throw new UnknownHostException("its name cannot be resolved");
      }
      found = known;
    }
    List<InetAddress> ordered = new ArrayList<>(found);
    Collections.rotate(ordered, -failures.getOrDefault(host, 0));
    return ordered;
  }

  void onFailure(String host) {
    failures.merge(host, 1, Integer::sum);
  }

  /** Gets a first answer in the background, while DNS works. */
  void learn(String host) {
    if (!answers.containsKey(host)) {
      var unused = lookUp(host);
    }
  }

  CompletableFuture<List<InetAddress>> lookUp(String host) {
    var own = new CompletableFuture<List<InetAddress>>();
    var running = lookups.merge(host, own, (old, fresh) -> old.isDone() ? fresh : old);
    if (running == own) {
      try {
        threads.start("dns", () -> ask(host, own));
      } catch (OutOfMemoryError noThread) {
        lookups.remove(host, own);
        own.completeExceptionally(noThread);
        throw noThread;
      }
    }
    return running;
  }

  private void ask(String host, CompletableFuture<List<InetAddress>> answer) {
    try {
      answers.put(host, List.of(resolver.resolve(host)));
      answer.complete(answers.get(host));
    } catch (UnknownHostException | RuntimeException | Error e) {
      answer.completeExceptionally(e);
    }
  }
}
