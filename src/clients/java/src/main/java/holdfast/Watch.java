package holdfast;

import java.time.Duration;
import java.util.Optional;
import java.util.function.Function;

/**
 * Delivers the changes of a lock once and in order. It reconnects by itself, for as long as an
 * outage lasts.
 *
 * <p>If it cannot go on, its calls throw a {@link HoldfastException} after the last item. The code
 * is COMPACTED if events were missed, BAD_REQUEST if the cluster was replaced, and SHUTTING_DOWN if
 * the watch or its client was closed.
 *
 * @param <T> the kind of its items
 */
public final class Watch<T> implements AutoCloseable {
  private final Feed feed;
  private final Function<Object, T> convert;

  Watch(Feed feed, Function<Object, T> convert) {
    this.feed = feed;
    this.convert = convert;
  }

  /**
   * Waits for the next item.
   *
   * @return the item
   * @throws InterruptedException if the thread is interrupted; the watch stays open
   */
  public T next() throws InterruptedException {
    return poll(LockOptions.FOREVER).orElseThrow();
  }

  /**
   * Waits for the next item, but only for some time.
   *
   * @param wait the longest time to wait
   * @return the item, or empty if none has come
   * @throws InterruptedException if the thread is interrupted; the watch stays open
   */
  public Optional<T> poll(Duration wait) throws InterruptedException {
    long until = Clock.now() + Checks.nanos("the wait", wait);
    while (feed.changed.await(() -> !feed.items.isEmpty() || feed.error != null, until)) {
      Object item = feed.scheduler.get(() -> feed.items.isEmpty() ? feed.error : feed.take());
      if (item instanceof HoldfastException error) {
        throw error.copy();
      } else if (item != null) {
        return Optional.of(convert.apply(item));
      }
    }
    return Optional.empty();
  }

  /** Ends the watch, and discards its unread items. */
  @Override
  public void close() {
    feed.scheduler.run(
        () -> {
          feed.items.clear();
          feed.end(HoldfastException.of("SHUTTING_DOWN", "the watch is closed", false));
        });
  }
}
