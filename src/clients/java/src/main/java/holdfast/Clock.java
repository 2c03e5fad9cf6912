package holdfast;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicReference;

/**
 * The clock of safe deadlines, in ns. It counts a suspend, which {@code System.nanoTime()} omits.
 *
 * <p>A suspend moves the wall clock against the monotonic one. On Linux that is only the cue to
 * read the uptime, which says how long the suspend was. Elsewhere the jump itself counts.
 */
final class Clock {
  static final long MS = 1_000_000;
  static final long SECOND = 1_000 * MS;

  /** A time that never comes. Another long duration can be added without an overflow. */
  static final long NEVER = 100L * 365 * 86_400 * SECOND;

  /** This covers a rate error of 1 % at both ends. */
  private static final double MARGIN_SHARE = 0.025;

  private static final long UPTIME_STEP = 10 * MS;
  private static final long JUMP = 5 * MS;

  /**
   * @param lead what is added to the monotonic clock
   * @param wallLead how far the wall clock was ahead of the monotonic one
   */
  record Offsets(long lead, long wallLead, long readAt) {
    /** {@code uptimeLead} is null without an uptime. The lead never falls. */
    Offsets next(long newWallLead, Long uptimeLead, long at) {
      long jump = newWallLead - wallLead;
      long newLead = lead;
      if (uptimeLead == null && jump > JUMP) {
        newLead = lead + jump;
      } else if (uptimeLead != null && uptimeLead > lead) {
        newLead = uptimeLead + UPTIME_STEP;
      }
      return new Offsets(newLead, newWallLead, at);
    }
  }

  private static final AtomicReference<Offsets> offsets = new AtomicReference<>(first());

  private Clock() {}

  static long now() {
    while (true) {
      Offsets known = offsets.get();
      long awake = System.nanoTime();
      long wallLead = System.currentTimeMillis() * MS - awake;
      if (Math.abs(wallLead - known.wallLead) <= JUMP && awake - known.readAt < SECOND) {
        return awake + known.lead;
      }
      // A pause between the two readings would look like a jump.
      if (System.nanoTime() - awake < MS) {
        offsets.compareAndSet(known, known.next(wallLead, uptimeLead(), awake));
      }
    }
  }

  /** The local time until which a period is safe, if it began at {@code sentAt} or later. */
  static long safeDeadline(long sentAt, long periodMs) {
    long period = periodMs * MS;
    return sentAt + period - Math.max((long) (period * MARGIN_SHARE), 5 * MS);
  }

  /** A random pause that doubles with each failure, up to half a second. */
  static long backoff(int failures) {
    long half = Math.min(500 * MS, (20 * MS) << Math.min(failures, 10)) / 2;
    return half + ThreadLocalRandom.current().nextLong(half);
  }

  /** Rounds up. */
  static long toMs(long nanos) {
    return (nanos + MS - 1) / MS;
  }

  private static Offsets first() {
    Long lead = uptimeLead();
    long awake = System.nanoTime();
    long wallLead = System.currentTimeMillis() * MS - awake;
    return new Offsets(lead == null ? -awake : lead + UPTIME_STEP, wallLead, awake);
  }

  /** The result is never too high, because the monotonic clock is read last. */
  private static Long uptimeLead() {
    // Unlike a channel, this stream ignores interrupts.
    try (InputStream file = new FileInputStream("/proc/uptime")) {
      String text = new String(file.readNBytes(64), US_ASCII);
      double seconds = Double.parseDouble(text.substring(0, text.indexOf(' ')));
      return (long) (seconds * SECOND) - System.nanoTime();
    } catch (IOException | RuntimeException unavailable) {
      return null;
    }
  }
}
