package holdfast;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * The request ids of one session, and their acknowledgements.
 *
 * <p>Invariant: a sequence is acknowledged only after its result is known, or its cancel was
 * answered. For example, 1 waits for a lock while 2 and 3 are granted. The cumulative ack stays 0,
 * and 2 and 3 are acknowledged singly, so that a long wait does not fill the session's window.
 */
final class Sequences {
  private static final int SINGLES_MAX = 64;

  /** In rising order. */
  private final Set<Long> unsettled = new LinkedHashSet<>();

  private final Deque<Long> singles = new ArrayDeque<>();
  private long last;

  long take() {
    unsettled.add(++last);
    return last;
  }

  void settle(long sequence) {
    if (!unsettled.remove(sequence)) {
      throw new IllegalStateException("a sequence is settled once");
    } else if (sequence > cumulative()) {
      singles.add(sequence);
    }
  }

  private long cumulative() {
    return unsettled.isEmpty() ? last : unsettled.iterator().next() - 1;
  }

  List<Long> takeSingles() {
    if (singles.isEmpty()) {
      return List.of();
    }
    long cumulative = cumulative();
    List<Long> taken = new ArrayList<>();
    while (taken.size() < SINGLES_MAX && !singles.isEmpty()) {
      Long single = singles.poll();
      if (single > cumulative) {
        taken.add(single);
      }
    }
    return taken;
  }

  void giveBack(List<Long> taken) {
    singles.addAll(taken);
  }

  /** The field {@code acknowledged}. */
  Object acknowledgement(List<Long> taken) {
    if (taken.isEmpty()) {
      return cumulative();
    }
    List<Long> field = new ArrayList<>(taken);
    field.add(0, cumulative());
    return field;
  }
}
