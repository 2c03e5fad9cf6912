package holdfast;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Makes the threads of one client, which are named daemons. It needs no mutex. */
final class Threads {
  private final Set<Thread> made = ConcurrentHashMap.newKeySet();

  /** 0 is the JVM's default. */
  volatile long stackBytes;

  Thread make(String role, Runnable work) {
    made.removeIf(each -> each.getState() == Thread.State.TERMINATED);
    // It inherits no thread-local of whichever caller has caused it.
    Thread thread = new Thread(null, work, "holdfast-" + role, stackBytes, false);
    thread.setDaemon(true);
    made.add(thread);
    return thread;
  }

  Thread start(String role, Runnable work) {
    Thread thread = make(role, work);
    thread.start();
    return thread;
  }

  /** A thread that is stuck in DNS or in the user's code outlasts {@code until}. */
  void joinAll(long until) {
    // A thread may start another one while it is awaited.
    do {
      joinEach(until);
    } while (Clock.now() < until
        && made.stream().anyMatch(each -> each != Thread.currentThread() && each.isAlive()));
  }

  private void joinEach(long until) {
    for (Thread thread : made) {
      if (thread != Thread.currentThread()) {
        Uninterruptibly.await(
            () -> {
              thread.join(Math.max(1, Clock.toMs(until - Clock.now())));
              return null;
            });
      }
    }
  }
}
