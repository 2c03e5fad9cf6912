package holdfast;

import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.util.concurrent.CountDownLatch;
import java.util.function.Supplier;

/** A step that the renewal thread runs for a virtual thread, which waits for its result. */
final class HandedStep<T> {
  /** Null before Java 19. */
  private static final MethodHandle IS_VIRTUAL = findIsVirtual();

  final Thread caller = Thread.currentThread();
  private final Supplier<T> step;
  private final CountDownLatch done = new CountDownLatch(1);
  private T value;
  private Throwable failure;

  HandedStep(Supplier<T> step) {
    this.step = step;
  }

  static boolean isCallerVirtual() {
    try {
      return IS_VIRTUAL != null && (boolean) IS_VIRTUAL.invokeExact(Thread.currentThread());
    } catch (RuntimeException | Error failure) {
      throw failure;
    } catch (Throwable impossible) {
      throw new IllegalStateException(impossible);
    }
  }

  /** The caller holds the mutex. Returns what wakes the virtual thread. */
  Runnable run() {
    try {
      value = step.get();
    } catch (RuntimeException | Error thrown) {
      failure = thrown;
    }
    return done::countDown;
  }

  /** Keeps an interrupt for later, as the wait for a mutex does. */
  T join() {
    Uninterruptibly.await(
        () -> {
          done.await();
          return null;
        });
    if (failure instanceof HoldfastException refusal) {
      throw refusal.copy();
    } else if (failure instanceof RuntimeException thrown) {
      throw thrown;
    } else if (failure != null) {
      throw (Error) failure;
    }
    return value;
  }

  private static MethodHandle findIsVirtual() {
    try {
      return MethodHandles.publicLookup()
          .findVirtual(Thread.class, "isVirtual", MethodType.methodType(boolean.class));
    } catch (ReflectiveOperationException missing) {
      return null;
    }
  }
}
