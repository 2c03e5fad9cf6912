package holdfast.conformance;

import holdfast.HoldfastClient;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.locks.LockSupport;

/** Makes the JVM run short of memory or threads. */
public final class Shortages {
  private static final int FULL_TICKS = 6;
  private static final long TICK_NANOS = 100_000_000;
  private static volatile Object[] ballast;

  private Shortages() {}

  /**
   * Keeps the heap full for several ticks of a client, and interrupts a thread unless it is null.
   * It sleeps between its allocations, because their collections stop the client's threads too.
   */
  public static void fillHeap(Thread toInterrupt) {
    LockSupport.parkNanos(1); // The first call needs heap to link its code.
    int size = 1 << 18;
    for (int ticks = 0; ticks < FULL_TICKS; ) {
      try {
        Object[] more = new Object[size];
        more[0] = ballast;
        ballast = more;
      } catch (OutOfMemoryError full) {
        size = Math.max(1, size / 8);
        if (size == 1) {
          if (ticks++ == 0 && toInterrupt != null) {
            toInterrupt.interrupt();
          }
          LockSupport.parkNanos(TICK_NANOS);
        }
      }
    }
    ballast = null;
  }

  /** No system has room for such a stack, so each start of a thread really fails. */
  static void refuseThreads(HoldfastClient client, Path until, Runnable onBegun) throws Exception {
    Object threads = client;
    for (String name : new String[] {"state", "scheduler", "threads"}) {
      threads = fieldOf(threads.getClass(), name).get(threads);
    }
    Field stackBytes = fieldOf(threads.getClass(), "stackBytes");
    stackBytes.setLong(threads, 1L << 60);
    onBegun.run();
    while (!Files.exists(until)) {
      Thread.sleep(20);
    }
    stackBytes.setLong(threads, 0);
  }

  private static Field fieldOf(Class<?> type, String name) {
    try {
      Field field = type.getDeclaredField(name);
      field.setAccessible(true);
      return field;
    } catch (NoSuchFieldException inherited) {
      return fieldOf(type.getSuperclass(), name);
    }
  }
}
