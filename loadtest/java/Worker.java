package bench;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLongArray;

/** Takes locks through one library. java-worker.ts describes the input and the output. */
public final class Worker {
  /** One caller's use of one lock. Any failure ends the process. */
  interface Mutex {
    /** Returns what releases the lock. */
    AutoCloseable acquire() throws Exception;
  }

  /** Its constructor takes the endpoints, separated by commas. */
  interface Library {
    Mutex mutex(String name) throws Exception;

    void close() throws Exception;
  }

  /** Each doubling of the latency has this many buckets. */
  private static final int STEPS = 64;

  private static final AtomicLongArray acquires = new AtomicLongArray(64 * STEPS);
  private static final AtomicLongArray releases = new AtomicLongArray(64 * STEPS);
  private static volatile boolean isRunning;

  private Worker() {}

  public static void main(String[] args) throws Exception {
    Class<?> type = Class.forName("bench." + args[0]);
    var library = (Library) type.getDeclaredConstructor(String.class).newInstance(args[1]);
    start(Worker::reportAlways);
    List<Thread> callers = new ArrayList<>();
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      isRunning = false;
      for (Thread caller : callers) {
        caller.join();
      }
      callers.clear();
      report();
      isRunning = true;
      String[] shape = line.split(" ", 2);
      for (int at = 0; at < Integer.parseInt(shape[0]); at++) {
        Mutex mutex = library.mutex("load-" + at % Integer.parseInt(shape[1]));
        callers.add(start(() -> cycle(mutex)));
      }
      System.out.println("done");
    }
    library.close();
    System.exit(0);
  }

  private interface Task {
    void run() throws Exception;
  }

  private static Thread start(Task task) {
    Thread thread =
        new Thread(
            () -> {
              try {
                task.run();
              } catch (Exception failure) {
                System.err.println(failure);
                System.exit(1);
              }
            });
    thread.start();
    return thread;
  }

  private static void cycle(Mutex mutex) throws Exception {
    while (isRunning) {
      long began = System.nanoTime();
      AutoCloseable held = mutex.acquire();
      long granted = System.nanoTime();
      acquires.incrementAndGet(bucketOf(granted - began));
      held.close();
      releases.incrementAndGet(bucketOf(System.nanoTime() - granted));
    }
  }

  private static int bucketOf(long nanos) {
    int shift = Math.max(0, 57 - Long.numberOfLeadingZeros(nanos));
    return shift * STEPS + (int) (nanos >> shift);
  }

  private static long nanosOf(int bucket) {
    int shift = Math.max(0, bucket / STEPS - 1);
    return (long) (bucket - shift * STEPS) << shift;
  }

  private static void reportAlways() throws InterruptedException {
    while (true) {
      Thread.sleep(50);
      report();
    }
  }

  private static synchronized void report() {
    StringBuilder lines = new StringBuilder();
    for (AtomicLongArray counts : List.of(acquires, releases)) {
      for (int at = 0; at < counts.length(); at++) {
        if (counts.get(at) > 0) {
          lines.append(counts.equals(acquires) ? "acquire " : "release ").append(nanosOf(at));
          lines.append(' ').append(counts.getAndSet(at, 0)).append('\n');
        }
      }
    }
    System.out.print(lines);
    System.out.flush();
  }
}
