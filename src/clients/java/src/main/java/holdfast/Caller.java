package holdfast;

import java.lang.StackWalker.StackFrame;
import java.util.Arrays;
import java.util.List;
import java.util.Set;

/** The stack of the program's method that has called a {@link FencedLock}. It needs no mutex. */
final class Caller {
  private static final Set<String> OWN =
      Set.of(
          "holdfast.Caller",
          "holdfast.FencedLock",
          "holdfast.HoldfastLockRegistry$RegistryLock",
          "holdfast.Owners",
          "holdfast.Owners$Entry");

  private record Frame(String type, String method, int position) {
    static Frame of(StackFrame frame) {
      return new Frame(frame.getClassName(), frame.getMethodName(), frame.getByteCodeIndex());
    }

    boolean isIn(String otherType, String otherMethod) {
      return type.equals(otherType) && method.equals(otherMethod);
    }
  }

  /** The innermost comes first. */
  private final List<Frame> frames;

  private Caller(List<Frame> frames) {
    this.frames = frames;
  }

  static Caller ofLock() {
    return new Caller(
        StackWalker.getInstance(StackWalker.Option.SHOW_REFLECT_FRAMES)
            .walk(all -> all.map(Frame::of).dropWhile(each -> OWN.contains(each.type)).toList()));
  }

  /** Where the program has called the lock, for a message. */
  static String placeOf(Throwable origin) {
    return framesOf(origin).stream().findFirst().map(Object::toString).orElse("an unknown place");
  }

  /** Whether both are at different places of one method, which was called from the same place. */
  boolean isSameCallAs(Caller other) {
    if (frames.isEmpty() || frames.size() != other.frames.size()) {
      return false;
    }
    Frame top = other.frames.get(0);
    return frames.get(0).isIn(top.type, top.method)
        && frames.get(0).position != top.position
        && frames.subList(1, frames.size()).equals(other.frames.subList(1, frames.size()));
  }

  /** Whether {@code origin} was made in this method, at the same depth. */
  boolean isMethodOf(Throwable origin) {
    List<StackTraceElement> then = framesOf(origin);
    return !frames.isEmpty()
        && frames.size() == then.size()
        && frames.get(0).isIn(then.get(0).getClassName(), then.get(0).getMethodName());
  }

  private static List<StackTraceElement> framesOf(Throwable origin) {
    return Arrays.stream(origin.getStackTrace())
        .dropWhile(each -> OWN.contains(each.getClassName()))
        .toList();
  }
}
