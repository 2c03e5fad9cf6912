package holdfast;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Reads a credential, and keeps its last good value while the source fails or blocks. The source
 * may be the user's code. These calls block, and need no mutex.
 */
final class CredentialSource<T> {
  private static final long PATIENCE = 300 * Clock.MS;

  /**
   * A call that hangs for this long no longer keeps the next one from starting. The time doubles
   * while calls hang, so that their threads do not pile up.
   */
  private static final long HUNG = 10 * Clock.SECOND;

  record Reading(long since, long hungAfter, CountDownLatch done) {
    /** The reading that a caller at {@code now} waits for. A new one ends with {@code own}. */
    Reading next(long now, CountDownLatch own) {
      if (done.getCount() == 0) {
        return new Reading(now, HUNG, own);
      }
      return now - since > hungAfter ? new Reading(now, 2 * hungAfter, own) : this;
    }
  }

  private record Value<T>(long since, T value) {}

  private final Scheduler scheduler;
  private final String subject;
  private final Callable<T> source;
  private final AtomicReference<Value<T>> last = new AtomicReference<>();
  private final AtomicReference<Reading> reading =
      new AtomicReference<>(new Reading(0, 0, new CountDownLatch(0)));
  private final AtomicReference<String> problem = new AtomicReference<>();

  /** Reads the first value, without a limit. Throws BAD_REQUEST if there is none. */
  CredentialSource(Scheduler scheduler, String subject, Callable<T> source) {
    this.scheduler = scheduler;
    this.subject = subject;
    this.source = source;
    try {
      last.set(new Value<>(System.nanoTime(), source.call()));
    } catch (Exception e) {
      throw HoldfastException.badRequest("cannot get " + subject + ": " + e);
    }
  }

  /** Waits only briefly for a new value, because renewals wait for the caller's connection. */
  T promptly() throws InterruptedException {
    long now = System.nanoTime();
    var own = new CountDownLatch(1);
    Reading running = reading.updateAndGet(old -> old.next(now, own));
    if (running.done == own) {
      try {
        scheduler.threads.start("credentials", () -> readAndTell(own));
      } catch (OutOfMemoryError noThread) {
        own.countDown(); // This caller gets the last value, and the next one tries again.
      }
    }
    boolean isDone = running.done.await(running.since + PATIENCE - now, NANOSECONDS);
    if (!isDone && now - running.since > Clock.SECOND) {
      warn("its source has not answered yet");
    }
    return last.get().value;
  }

  private void readAndTell(CountDownLatch done) {
    try {
      read();
    } finally {
      done.countDown();
    }
  }

  /** Waits for as long as the source takes. */
  T read() {
    long since = System.nanoTime();
    try {
      Value<T> found = new Value<>(since, source.call());
      // A late answer must not replace that of a later call.
      last.updateAndGet(old -> since - old.since >= 0 ? found : old);
      problem.set(null);
    } catch (Exception e) {
      warn(e.toString());
    }
    return last.get().value;
  }

  /** Each cause is logged once, until another one follows or the source has worked again. */
  private void warn(String cause) {
    if (!cause.equals(problem.getAndSet(cause))) {
      scheduler.callbacks.warn(
          "cannot get " + subject + ", so the last one is used: " + cause, null);
    }
  }
}
