package holdfast;

import holdfast.Dialer.Fault;
import java.util.function.Consumer;

/**
 * The connection attempts and timers of one search or probe. Each attempt blocks a thread of its
 * own, and its listeners run under the mutex.
 *
 * <p>Invariant: after {@link #close}, no listener or timer runs, and only kept links are open.
 */
final class Dials {
  private interface Step {
    Link run() throws Fault;
  }

  private final Scheduler scheduler;
  private final Dialer dialer;
  private final Sockets sockets = new Sockets();

  /** How long an attempt waits for each answer. */
  int timeoutMs = Dialer.TIMEOUT_MS;

  /** The key of a silent connection, which a node may close to admit a new one; or null. */
  volatile String replaces;

  Dials(Scheduler scheduler, Dialer dialer) {
    this.scheduler = scheduler;
    this.dialer = dialer;
  }

  void dial(Address address, Consumer<Link> onLink, Consumer<Fault> onFault) {
    int limitMs = timeoutMs;
    start(() -> dialer.dial(address, limitMs, sockets, replaces), onLink, onFault);
  }

  /** Asks the node again who leads. A fault closes the link. */
  void refresh(Link link, Consumer<Link> onLink, Consumer<Fault> onFault) {
    int limitMs = timeoutMs;
    start(() -> Dialer.refresh(link, limitMs), onLink, onFault);
  }

  /** Turns a link to a follower into one to its leader. A fault closes the link. */
  void relay(Link link, Consumer<Link> onLink, Consumer<Fault> onFault) {
    int limitMs = timeoutMs;
    start(() -> dialer.relay(link, limitMs, replaces), onLink, onFault);
  }

  void after(long delay, Runnable task) {
    scheduler.after(delay, () -> unlessClosed(task));
  }

  /** Makes the caller responsible for closing the link. */
  Link keep(Link link) {
    sockets.remove(link.channel().socket);
    return link;
  }

  void close() {
    scheduler.assertLocked();
    sockets.close();
  }

  private void start(Step step, Consumer<Link> onLink, Consumer<Fault> onFault) {
    try {
      scheduler.threads.start("dial", () -> run(step, onLink, onFault));
    } catch (OutOfMemoryError noThread) {
      after(100 * Clock.MS, () -> start(step, onLink, onFault));
    }
  }

  private void run(Step step, Consumer<Link> onLink, Consumer<Fault> onFault) {
    Link link;
    try {
      link = step.run();
    } catch (Fault | Error error) {
      scheduler.run(() -> unlessClosed(() -> onFault.accept(Dialer.faultOf(error))));
      return;
    }
    scheduler.run(() -> unlessClosed(() -> onLink.accept(link)));
  }

  private void unlessClosed(Runnable task) {
    if (!sockets.isClosed()) {
      task.run();
    }
  }
}
