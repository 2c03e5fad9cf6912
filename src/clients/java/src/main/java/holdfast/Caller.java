package holdfast;

import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The stack of the program's method that has called a {@link FencedLock}. It needs no mutex.
 *
 * @param frames the outermost comes first
 */
record Caller(List<Frame> frames) {
  private static final Set<String> OWN =
      Set.of(
          "holdfast.Caller",
          "holdfast.FencedLock",
          "holdfast.HoldfastLockRegistry$RegistryLock",
          "holdfast.Owners",
          "holdfast.Owners$Doubt",
          "holdfast.Owners$Entry");

  record Frame(String method, int line) {
    static Frame of(StackTraceElement frame) {
      return new Frame(frame.getClassName() + "." + frame.getMethodName(), frame.getLineNumber());
    }
  }

  static Caller ofLock() {
    return StackWalker.getInstance(StackWalker.Option.SHOW_REFLECT_FRAMES)
        .walk(all -> of(all.map(StackWalker.StackFrame::toStackTraceElement)));
  }

  static Caller of(Throwable origin) {
    return of(Arrays.stream(origin.getStackTrace()));
  }

  private static Caller of(Stream<StackTraceElement> stack) {
    List<Frame> frames = withoutOwn(stack).map(Frame::of).collect(Collectors.toList());
    Collections.reverse(frames);
    return new Caller(frames);
  }

  /** Where the program has called the lock, for a message. */
  static String placeOf(Throwable origin) {
    return withoutOwn(Arrays.stream(origin.getStackTrace()))
        .findFirst()
        .map(Object::toString)
        .orElse("an unknown place");
  }

  /** The number of nested method calls that enclose both. */
  int callsSharedWith(Caller other) {
    int shared = 0;
    while (shared < Math.min(frames.size(), other.frames.size())
        && frames.get(shared).method.equals(other.frames.get(shared).method)) {
      shared++;
      if (frames.get(shared - 1).line != other.frames.get(shared - 1).line) {
        break; // From here on they are in different calls, even of the same method.
      }
    }
    return shared;
  }

  private static Stream<StackTraceElement> withoutOwn(Stream<StackTraceElement> stack) {
    return stack.dropWhile(each -> OWN.contains(each.getClassName()));
  }
}
