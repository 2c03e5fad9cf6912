package holdfast;

import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.spi.AbstractSelectableChannel;
import java.nio.channels.spi.AbstractSelector;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Notes when another thread of the program interrupts this one. It needs no mutex.
 *
 * <p>A thread has one flag for all interrupts. For example, a flag that is set after a loss may
 * come from {@code shutdownNow()}, or from work that has caught the client's interrupt and set the
 * flag again. Running the work in another thread would tell them apart, but would take its
 * thread-locals and its locks away.
 *
 * <p>So this is a selector that selects nothing: between {@code begin()} and {@code end()}, the JDK
 * calls {@link #wakeup} in the interrupting thread. That call may come just after the interrupt has
 * taken effect. Blocking I/O on a channel ends the arrangement until the next {@link #enter}, so an
 * interrupt can be missed, but none is invented.
 */
final class InterruptWitness extends AbstractSelector {
  private static final ThreadLocal<InterruptWitness> ENTERED = new ThreadLocal<>();
  private static final ThreadLocal<Boolean> IS_SENDING = new ThreadLocal<>();

  /** How many of the nested calls the client has interrupted. */
  final AtomicInteger interruptedCalls = new AtomicInteger();

  /** When the client last interrupted work in this thread. */
  volatile long sentAt = Long.MIN_VALUE;

  private final Thread thread = Thread.currentThread();
  private volatile long seenAt = Long.MIN_VALUE;
  private int depth;

  private InterruptWitness() {
    super(null);
  }

  /** Watches the calling thread until the matching {@link #leave}. Nested calls share a witness. */
  static InterruptWitness enter() {
    if (ENTERED.get() == null) {
      ENTERED.set(new InterruptWitness());
    }
    InterruptWitness witness = ENTERED.get();
    witness.depth++;
    witness.begin();
    return witness;
  }

  void leave() {
    if (--depth == 0) {
      end();
      ENTERED.remove();
    }
  }

  /** Runs the news of a loss or a close, whose interrupts no witness notes. */
  static void unseen(Runnable news) {
    IS_SENDING.set(true);
    try {
      news.run();
    } finally {
      IS_SENDING.remove();
    }
  }

  boolean hasSeenSince(long time) {
    return seenAt >= time;
  }

  @Override
  public Selector wakeup() {
    if (Thread.currentThread() != thread && IS_SENDING.get() == null) {
      seenAt = Clock.now();
    }
    return this;
  }

  @Override
  protected void implCloseSelector() {}

  @Override
  protected SelectionKey register(AbstractSelectableChannel channel, int ops, Object attachment) {
    throw new UnsupportedOperationException();
  }

  @Override
  public Set<SelectionKey> keys() {
    throw new UnsupportedOperationException();
  }

  @Override
  public Set<SelectionKey> selectedKeys() {
    throw new UnsupportedOperationException();
  }

  @Override
  public int selectNow() {
    throw new UnsupportedOperationException();
  }

  @Override
  public int select(long timeout) {
    throw new UnsupportedOperationException();
  }

  @Override
  public int select() {
    throw new UnsupportedOperationException();
  }
}
