package holdfast;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/**
 * Releases the leases whose work returns after the client was closed. A closed client has no
 * threads or connections, so this connects anew for a moment. If that fails, the leases expire.
 */
final class LateReleases {
  private record Late(Supplier<Object[]> operation, Runnable onDone) {}

  private final Scheduler scheduler;
  private final Assembly assembly;
  private final Map<Shard, List<Late>> waiting = new LinkedHashMap<>();

  LateReleases(Scheduler scheduler, Assembly assembly) {
    this.scheduler = scheduler;
    this.assembly = assembly;
  }

  /** {@code onDone} runs under the mutex, whatever the outcome. One thread serves each shard. */
  void release(Shard shard, byte[] lease, Release.Kind kind, Runnable onDone) {
    scheduler.assertLocked();
    if (!waiting.containsKey(shard)) {
      new Threads().start("release", () -> serve(shard));
      waiting.put(shard, new ArrayList<>());
    }
    waiting.get(shard).add(new Late(() -> Release.operationOf(lease, kind), onDone));
  }

  private void serve(Shard shard) {
    // An end runs the stages of asynchronous work, which must not hold up the next release.
    Announcer ends = new Announcer(new Threads(), "listener");
    ends.close(); // Its threads then end with their tasks.
    for (List<Late> batch = take(shard); !batch.isEmpty(); batch = take(shard)) {
      try {
        sendWithinLimit(shard, batch);
      } finally {
        batch.forEach(late -> ends.submit(() -> scheduler.run(late.onDone)));
      }
    }
  }

  /** The program's token supplier may block the sender for ever. */
  private void sendWithinLimit(Shard shard, List<Late> batch) {
    var sender = new FutureTask<Void>(() -> send(shard, batch), null);
    new Threads().start("release", sender);
    try {
      sender.get(2 * Closing.STEP, TimeUnit.NANOSECONDS);
    } catch (ExecutionException | InterruptedException | TimeoutException failure) {
      String message = "a release after the close is not confirmed, so its lease may only expire";
      System.getLogger("holdfast").log(System.Logger.Level.WARNING, message, failure);
    }
  }

  private List<Late> take(Shard shard) {
    return scheduler.get(
        () ->
            waiting.get(shard).isEmpty()
                ? waiting.remove(shard)
                : waiting.put(shard, new ArrayList<>()));
  }

  private void send(Shard shard, List<Late> batch) {
    ClientState own = assembly.make(scheduler.get(shard.nodes::bestFirst), shard.clusterId, null);
    try {
      own.start();
      long deadline = Clock.now() + Closing.STEP;
      List<Result<Row>> results = new ArrayList<>();
      own.scheduler.run(
          () -> {
            own.router.home().clusterId = shard.clusterId;
            for (Late late : batch) {
              var result = new Result<Row>(own.scheduler);
              Call call = new Call(late.operation.get(), Call.Kind.WRITE, settling(result));
              call.deadline = deadline;
              own.router.home().send(call);
              results.add(result);
            }
          });
      results.forEach(Result::join);
    } finally {
      own.closing.run(0);
    }
  }

  private static Call.Listener settling(Result<Row> result) {
    return (reply, error) ->
        result.settle(reply, error != null && error.is("STALE_LEASE") ? null : error);
  }
}
