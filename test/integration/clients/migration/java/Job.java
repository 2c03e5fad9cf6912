package migration;

import java.util.Scanner;
import java.util.concurrent.Callable;

/** What the programs in Java share. jobs.ts describes the arguments and the lines. */
record Job(String endpoint, String name, String mode, int ttlMs) {
  interface Release {
    void run() throws Exception;
  }

  static Job of(String[] args) {
    return new Job(args[0], args[1], args[2], Integer.parseInt(args[3]) * 1_000);
  }

  static void sayTry(boolean isFree) {
    System.out.println(isFree ? "free" : "busy");
  }

  /** Runs under the lock. A job that is to forget its release never gets a line. */
  static void work(Callable<Boolean> isHeld, Release release) throws Exception {
    System.out.println("holding");
    Scanner input = new Scanner(System.in, "UTF-8");
    while (input.nextLine().equals("step")) {
      if (!isHeld.call()) {
        System.out.println("stopped");
        break;
      }
      System.out.println("wrote");
    }
    try {
      release.run();
      System.out.println("released");
    } catch (IllegalMonitorStateException lost) {
      System.out.println("failed");
    }
  }
}
