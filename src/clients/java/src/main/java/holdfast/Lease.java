package holdfast;

import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/**
 * A held lock, which the client renews until you release it.
 *
 * <p>A lease belongs to no thread and is not reentrant. It is held, lost or released, and the last
 * two are final. It can be lost at any moment, so pass its {@link #token()} to the resource that it
 * protects.
 */
public sealed class Lease implements AutoCloseable permits Leadership {
  final Hold hold;
  private final String prefix;

  Lease(Hold hold, String prefix) {
    this.hold = hold;
    this.prefix = prefix;
  }

  /** {@return the fencing token, which is higher than that of every earlier grant of the lock} */
  public long token() {
    return hold.grant.token();
  }

  /** {@return the full name of the lock, or the first of a set} */
  public String name() {
    return names().get(0);
  }

  /** {@return the full names of all its locks} */
  public List<String> names() {
    return hold.names;
  }

  /** {@return {@link #name()} without the prefix of the namespace} */
  public String relativeName() {
    return name().substring(prefix.length());
  }

  /** {@return {@link #names()} without the prefix of the namespace} */
  public List<String> relativeNames() {
    return names().stream().map(name -> name.substring(prefix.length())).toList();
  }

  /** {@return how it holds its lock} */
  public Mode mode() {
    return hold.mode;
  }

  /** {@return whether it is safe to rely on now} This reads the clock, and sends nothing. */
  public boolean isHeld() {
    return hold.isHeld();
  }

  /** {@return how long it is safe without another renewal; zero once it has ended} */
  public Duration remaining() {
    return Duration.ofNanos(isHeld() ? Math.max(0, hold.deadline - Clock.now()) : 0);
  }

  /**
   * Makes sure that it is held, as {@link #isHeld()} does.
   *
   * @throws LeaseLostException if it was lost or released
   */
  public void check() {
    if (!isHeld()) {
      throw end();
    }
  }

  /** How it has ended, once it is no longer held. */
  LeaseLostException end() {
    LeaseLostException loss = hold.loss();
    String released = "STALE_LEASE: the lease on \"" + name() + "\" was released";
    return loss != null ? loss : new LeaseLostException("STALE_LEASE", released);
  }

  /**
   * Renews it at once. Unlike {@link #check()}, this notices a forced release without delay.
   *
   * @throws LeaseLostException if it was lost or released
   */
  public void verify() {
    renew(0, null);
  }

  /**
   * Calls a listener once if the lease is or gets lost. It is not called after a release.
   *
   * @param listener gets the reason, in a thread of the client or else in the calling thread
   */
  public void onLost(Consumer<LeaseLostException> listener) {
    Checks.given("the listener", listener);
    if (!hold.state.scheduler.get(() -> hold.listen(listener)) && hold.loss() != null) {
      listener.accept(hold.loss());
    }
  }

  /**
   * Frees the lock, also on an interrupted thread. A second release does nothing.
   *
   * @throws LeaseLostException if it was lost before, so that the work may not have been protected
   * @throws UnavailableException if the cluster did not answer; the release goes on in the
   *     background
   */
  public void release() {
    release(Release.Kind.FINISHED, null);
  }

  /** As {@link #release()}, for work that may still be under way. The lock delay follows. */
  public void releaseUnfinished() {
    release(Release.Kind.UNFINISHED, null);
  }

  /**
   * Releases it. An unreachable cluster is no error here, because the work was protected.
   *
   * @throws LeaseLostException if it was lost before
   */
  @Override
  public void close() {
    closeWithin(null);
  }

  /** With a {@code limit}, it waits no longer, and the release goes on in the background. */
  void closeWithin(Duration limit) {
    try {
      release(Release.Kind.FINISHED, limit);
    } catch (LeaseLostException lost) {
      throw lost;
    } catch (HoldfastException failure) {
      warnUnconfirmed("release", failure);
    }
  }

  /** Makes the lease shared. A failure is not thrown, because it only keeps readers waiting. */
  void downgrade() {
    try {
      hold.state.call(hold::downgrade);
    } catch (HoldfastException failure) {
      if (isHeld()) {
        warnUnconfirmed("downgrade", failure);
      }
    }
  }

  private void warnUnconfirmed(String step, HoldfastException failure) {
    String message = "the " + step + " of " + this + " is not confirmed";
    System.getLogger("holdfast").log(System.Logger.Level.WARNING, message, failure);
  }

  @Override
  public String toString() {
    return "Lease[name=" + name() + ", token=" + token() + "]";
  }

  /** 0 and null leave the TTL and the metadata unchanged. Returns the reply. */
  Row renew(long ttlMs, String metadata) {
    try {
      Row reply = hold.state.call(listener -> hold.renew(ttlMs, metadata, listener));
      check();
      return reply;
    } catch (HoldfastException error) {
      check();
      throw error;
    }
  }

  private void release(Release.Kind kind, Duration limit) {
    Scheduler scheduler = hold.state.scheduler;
    var result = new Result<Row>(scheduler);
    boolean isFirst =
        scheduler.get(
            () -> {
              boolean isNews = hold.letGo();
              hold.release(kind, result::settle);
              return isNews;
            });
    if (limit == null || Uninterruptibly.await(() -> result.isDoneWithin(limit.toNanos()))) {
      result.join();
    } else if (hold.loss() == null) {
      throw HoldfastException.of("UNKNOWN_OUTCOME", "no answer came while it was held", true);
    }
    if (isFirst && hold.loss() != null) {
      throw hold.loss();
    }
  }
}
