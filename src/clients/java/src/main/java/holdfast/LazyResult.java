package holdfast;

import java.util.Arrays;
import java.util.Set;
import java.util.concurrent.CompletionStage;

/**
 * Recognizes a result whose work runs only when somebody consumes it, and so after the release. It
 * needs no mutex.
 */
final class LazyResult {
  /** The types are given by name, so that the build needs none of their libraries. */
  private static final Set<String> TYPES =
      Set.of(
          "java.util.stream.BaseStream",
          "java.util.concurrent.Flow$Publisher",
          "org.reactivestreams.Publisher",
          "io.reactivex.rxjava3.core.CompletableSource",
          "io.reactivex.rxjava3.core.MaybeSource",
          "io.reactivex.rxjava3.core.ObservableSource",
          "io.reactivex.rxjava3.core.SingleSource",
          "io.smallrye.mutiny.Uni",
          "kotlin.sequences.Sequence",
          "kotlinx.coroutines.Job",
          "kotlinx.coroutines.flow.Flow");

  private static final ClassValue<Boolean> IS_LAZY =
      new ClassValue<>() {
        @Override
        protected Boolean computeValue(Class<?> type) {
          return TYPES.contains(type.getName())
              || (type.getSuperclass() != null && get(type.getSuperclass()))
              || Arrays.stream(type.getInterfaces()).anyMatch(this::get);
        }
      };

  private LazyResult() {}

  static boolean is(Object result) {
    return result != null && !(result instanceof CompletionStage) && IS_LAZY.get(result.getClass());
  }

  static HoldfastException refusal(Object result) {
    return HoldfastException.badRequest(
        "the work has returned a "
            + result.getClass().getName()
            + ", which would run without the lock; consume it inside the work, or return a future"
            + " of its end; if it needs no lock, wrap it, as in Optional.of(result)");
  }
}
