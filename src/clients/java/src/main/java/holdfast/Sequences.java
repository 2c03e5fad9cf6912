package holdfast;

import java.util.ArrayList;
import java.util.List;
import java.util.NavigableSet;
import java.util.TreeSet;

/**
 * The request ids of one session, their window, and their acknowledgements. It follows the cases in
 * {@code window-cases.txt}, which the clients share.
 *
 * <p>Invariant: a sequence is acknowledged only after its result is known, or its cancel was
 * answered. For example, 1 waits for a lock while 2 and 3 are granted. The cumulative ack stays 0,
 * and 2 and 3 are acknowledged singly, so that a long wait does not fill the session's window.
 */
final class Sequences {
  /** The default of the cluster's setting {@code sessionWindow}. */
  private static final int WINDOW = 1_024;

  static final int SINGLES_MAX = 64;

  /** What one request acknowledges. Pass it to {@link #confirm} or {@link #requeue}. */
  record Acknowledgement(long cumulative, List<Long> singles) {
    /** The field {@code acknowledged}. */
    Object field() {
      if (singles.isEmpty()) {
        return cumulative;
      }
      List<Long> field = new ArrayList<>(singles);
      field.add(0, cumulative);
      return field;
    }
  }

  /** Whether each sequence above {@code known} is open: neither queued nor settled. */
  private final boolean[] isOpen = new boolean[WINDOW];

  private final NavigableSet<Long> waits = new TreeSet<>();

  /** Settled above the cumulative ack, and not known to be acknowledged at the cluster. */
  private final NavigableSet<Long> singles = new TreeSet<>();

  /** The single acknowledgements that no request is carrying. */
  private final NavigableSet<Long> unsent = new TreeSet<>();

  private long last;

  /** No sequence up to this one is open. */
  private long known;

  /** The greatest cumulative ack that the cluster has applied. */
  private long confirmed;

  private int open;

  /**
   * The singles that the next acquire will carry do not count. A cluster of 0.6.0 has no {@code
   * acknowledge}, so there is always room when nothing is under way.
   */
  boolean hasCapacity() {
    int underWay = open + singles.size() - unsent.size();
    int left = Math.max(0, unsent.size() - SINGLES_MAX);
    return (underWay == 0 || underWay + left < WINDOW) && last < known + WINDOW;
  }

  /** True while the session must send {@code acknowledge}. */
  boolean isBacklogged() {
    return unsent.size() > SINGLES_MAX;
  }

  /** The cluster keeps at most this many results that are no longer needed. */
  long unacknowledged() {
    return cumulative() - confirmed + singles.size();
  }

  long take() {
    if (!hasCapacity()) {
      throw new IllegalStateException("a sequence is taken only inside the window");
    }
    open++;
    isOpen[placeOf(++last)] = true;
    return last;
  }

  /** Notes that an acquire is queued. Each new leader reports that again. */
  void queued(long sequence) {
    if (reach(sequence)) {
      waits.add(sequence);
    }
  }

  void settle(long sequence) {
    if (!reach(sequence) && !waits.remove(sequence)) {
      throw new IllegalStateException("a sequence is settled once");
    }
    long cumulative = cumulative();
    if (sequence > cumulative) {
      singles.add(sequence);
      unsent.add(sequence);
    }
    while (!singles.isEmpty() && singles.first() <= cumulative) {
      unsent.remove(singles.pollFirst());
    }
  }

  /** Returns the acknowledgements that the next acquire carries. */
  Acknowledgement acknowledge(int singlesMax) {
    return carry(unsent, singlesMax);
  }

  /**
   * For the command {@code acknowledge}. The cluster takes no refused sequence behind a gap, so it
   * has the lowest singles, even those on an acquire that may yet be refused.
   */
  Acknowledgement acknowledgeLowest() {
    return carry(singles, SINGLES_MAX);
  }

  /** Forgets the acknowledgements that the cluster has applied. */
  void confirm(Acknowledgement applied) {
    confirmed = Math.max(confirmed, applied.cumulative);
    for (Long single : applied.singles) {
      singles.remove(single);
      unsent.remove(single);
    }
  }

  /** Sends the single acknowledgements of a failed request again. */
  void requeue(Acknowledgement failed) {
    failed.singles.stream().filter(singles::contains).forEach(unsent::add);
  }

  private Acknowledgement carry(NavigableSet<Long> from, int singlesMax) {
    if (from.isEmpty()) {
      return new Acknowledgement(cumulative(), List.of());
    }
    List<Long> taken = from.stream().limit(singlesMax).toList();
    taken.forEach(unsent::remove);
    return new Acknowledgement(cumulative(), taken);
  }

  private long cumulative() {
    return waits.isEmpty() ? known : Math.min(known, waits.first() - 1);
  }

  /** Returns false if the sequence was not open. */
  private boolean reach(long sequence) {
    if (sequence <= known || sequence > last || !isOpen[placeOf(sequence)]) {
      return false;
    }
    isOpen[placeOf(sequence)] = false;
    open--;
    while (known < last && !isOpen[placeOf(known + 1)]) {
      known++;
    }
    return true;
  }

  private int placeOf(long sequence) {
    return (int) (sequence % WINDOW);
  }
}
