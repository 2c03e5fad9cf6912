package holdfast;

import holdfast.Schema.HelloReply;
import holdfast.Schema.Reply;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;

/**
 * One pipelined connection to a leader. Only its reader and its writer touch the socket, because an
 * interrupt of a virtual thread closes the socket that it is using.
 */
final class Connection {
  /** While only waits and watches are open, a silence of this length is tested with a ping. */
  private static final long QUIET = 2 * Clock.SECOND;

  private final Scheduler scheduler;
  private final Shard shard;
  private final Dialer dialer;
  private final Dialer.Link link;
  private final Map<Long, Call> pending = new HashMap<>();
  private Packer ready = new Packer();
  private Thread writer;
  private long correlation = 1;
  private boolean isClosed;

  // Silence is measured without suspends, after which the node has had no chance to answer.
  private long heardAt = System.nanoTime();
  private long askedAt;
  private boolean isAnswerDue;
  private boolean hasPinged;

  Connection(Scheduler scheduler, Shard shard, Dialer dialer, Dialer.Link link) {
    this.scheduler = scheduler;
    this.shard = shard;
    this.dialer = dialer;
    this.link = link;
  }

  void start() {
    writer = scheduler.threads.start("writer", () -> untilClosed(this::writeAll));
    scheduler.threads.start("reader", () -> untilClosed(this::readAll));
    scheduleLogin(link.hello());
  }

  void write(Call call) {
    long now = Clock.now();
    long leftMs =
        Math.max(1, Math.min(Math.min(call.deadline - now, scheduler.timeout) / Clock.MS, 60_000));
    call.correlation = append(leftMs, call.beginAttempt(this, now));
    pending.put(call.correlation, call);
  }

  /** Sends an operation whose reply is ignored. */
  void tell(Object[] operation) {
    append(10_000, operation);
  }

  void forget(Call call) {
    pending.remove(call.correlation);
  }

  private long append(long deadlineMs, Object[] operation) {
    scheduler.assertLocked();
    do {
      correlation = correlation % 0xffff_ffffL + 1;
    } while (pending.containsKey(correlation));
    if (ready.isEmpty()) {
      scheduler.afterUnlock(() -> LockSupport.unpark(writer));
    }
    ready.request(correlation, deadlineMs, operation);
    if (!isAnswerDue) {
      isAnswerDue = true;
      askedAt = System.nanoTime();
    }
    return correlation;
  }

  /** A node that is only slow to commit still answers a ping, and so keeps its connection. */
  void checkSilence(long patience) {
    long now = System.nanoTime();
    if (isAnswerDue && hasPinged && now - askedAt > patience) {
      shard.onSilence(this);
    } else if (isAnswerDue
        ? !hasPinged && now - askedAt > patience
        : !pending.isEmpty() && now - heardAt > QUIET) {
      tell(Wire.ping());
      hasPinged = true;
      askedAt = now;
    }
  }

  /** Returns the calls that were not answered. */
  List<Call> close() {
    isClosed = true;
    link.close();
    LockSupport.unpark(writer);
    List<Call> unanswered = List.copyOf(pending.values());
    pending.clear();
    return unanswered;
  }

  Address address() {
    return link.address();
  }

  private interface Loop {
    void run() throws IOException;
  }

  private void untilClosed(Loop loop) {
    try {
      loop.run();
    } catch (IOException | RuntimeException | Error error) {
      scheduler.run(() -> shard.leave(this, Dialer.reasonOf(error), null));
    }
  }

  @SuppressWarnings("ThreadPriorityCheck") // The yield only makes frames larger.
  private void writeAll() throws IOException {
    Packer spare = new Packer();
    while (true) {
      Packer empty = spare;
      spare = scheduler.get(() -> isClosed ? null : exchange(empty));
      if (spare == null) {
        return;
      } else if (spare.isEmpty()) {
        Thread.interrupted(); // A stray interrupt would make it spin.
        LockSupport.park();
        // Callers that were woken together add their requests to the same frame.
        Thread.yield();
      } else {
        spare.writeTo(link.out());
      }
    }
  }

  private Packer exchange(Packer empty) {
    Packer full = ready;
    ready = empty;
    return full;
  }

  private void readAll() throws IOException {
    while (true) {
      List<Row> replies = Unpacker.readFrame(link.in());
      scheduler.run(() -> deliver(replies));
    }
  }

  private void deliver(List<Row> replies) {
    heardAt = System.nanoTime();
    isAnswerDue = false;
    hasPinged = false;
    for (Row reply : replies) {
      Call call = pending.get(reply.number(Reply.CORRELATION));
      if (call != null) {
        shard.onReply(this, call, reply);
      } else if (reply.number(Reply.CORRELATION) == 0) {
        shard.leave(this, HoldfastException.of(reply).getMessage(), null);
      }
    }
  }

  /** A token that expires ends its connection, unless hello presents the next one in time. */
  private void scheduleLogin(Row hello) {
    if (hello.has(HelloReply.EXPIRES_IN_MS)) {
      logInAfter(
          Math.max(200, Math.min(hello.number(HelloReply.EXPIRES_IN_MS) / 2, 3_600_000))
              * Clock.MS);
    }
  }

  private void logInAfter(long delay) {
    scheduler.after(
        delay,
        () -> {
          if (!isClosed) {
            scheduler.threads.start("token", this::logInAgain);
          }
        });
  }

  private void logInAgain() {
    Object[] hello = Wire.hello(dialer.clientName, dialer.credentials.nextToken(), true);
    Call call =
        new Call(
            hello,
            Call.Kind.LOGIN,
            (reply, error) -> {
              if (error == null) {
                scheduleLogin(reply);
              } else {
                scheduler.callbacks.warn("the token was not renewed", error);
                logInAfter(Clock.SECOND);
              }
            });
    scheduler.run(
        () -> {
          if (!isClosed) {
            write(call);
          }
        });
  }
}
