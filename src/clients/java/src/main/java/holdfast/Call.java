package holdfast;

import holdfast.Schema.AcknowledgeRequest;
import holdfast.Schema.AcquireRequest;
import holdfast.Schema.ErrorReply;
import java.util.function.Consumer;

/** One operation across all its attempts. It ends once, unless its maker abandons it first. */
final class Call {
  enum Kind {
    READ,
    /** It goes through the log, so an attempt that is not answered may have taken effect. */
    WRITE,
    /** It concerns one connection, and is never sent again. */
    LOGIN
  }

  /** Exactly one of the two is null. */
  interface Listener {
    void onEnd(Row reply, HoldfastException error);
  }

  /** A listener that also needs to know when and how often the call was sent. */
  interface Reviewer {
    void onEnd(Call call, Row reply, HoldfastException error);
  }

  final Object[] operation;
  final Kind kind;
  final Listener listener;
  long deadline = Clock.NEVER;

  /** The session that must be attached before the call is sent, or null. */
  Session session;

  /** Set if the call carries its session's acknowledgements. */
  Sequences sequences;

  /** Gets QUEUED, and the parts of a watch. */
  Consumer<Row> onPart;

  /** True if its maker decides what follows SHARD_MOVING, as long as no attempt is in doubt. */
  boolean handlesMoves;

  /** True if the call ends with its connection, instead of being sent again. */
  boolean isPinned;

  /** Null unless an attempt awaits its reply. */
  Connection connection;

  /** True from the start of an attempt until its first reply, which may be QUEUED. */
  boolean isAnswerDue;

  Connection answeredBy;
  long correlation;
  long firstSentAt;
  long sentAt;
  boolean wasSent;
  boolean hasLostAttempt;
  boolean isPaused;
  boolean hasAttachedAgain;
  int refusals;
  HoldfastException lastRefusal;
  private Sequences.Acknowledgement carried;

  /** The cluster has refused the singles of an attempt, so later ones carry none. */
  private boolean hasRefusedSingles;

  Call(Object[] operation, Kind kind, Listener listener) {
    this.operation = operation;
    this.kind = kind;
    this.listener = listener;
  }

  Call(Object[] operation, Kind kind, Reviewer reviewer) {
    this.operation = operation;
    this.kind = kind;
    listener = (reply, error) -> reviewer.onEnd(this, reply, error);
  }

  int command() {
    return (Integer) operation[0];
  }

  boolean mayHaveEffect() {
    return kind == Kind.WRITE && (hasLostAttempt || connection != null);
  }

  Object[] beginAttempt(Connection over, long now) {
    connection = over;
    sentAt = now;
    if (!wasSent) {
      wasSent = true;
      firstSentAt = now;
    }
    if (sequences != null) {
      carried =
          isAcknowledge()
              ? sequences.acknowledgeLowest()
              : sequences.acknowledge(hasRefusedSingles ? 0 : Sequences.SINGLES_MAX);
      operation[AcquireRequest.ACKNOWLEDGED] = carried.field();
    }
    return operation;
  }

  private boolean isAcknowledge() {
    return command() == AcknowledgeRequest.COMMAND;
  }

  /** Unless the reply confirms all acknowledgements, the end of the attempt gives them back. */
  void settleAcknowledgements(Row reply) {
    if (carried == null) {
      return;
    }
    boolean isRefusal = reply.code() != Schema.OK && reply.code() != Schema.QUEUED;
    boolean areRefused = isRefusal && reply.text(ErrorReply.FIELD).equals("acknowledged");
    hasRefusedSingles |= areRefused;
    if (reply.isApplied() && !areRefused && !(isRefusal && isAcknowledge())) {
      sequences.confirm(carried);
      carried = null;
    }
  }

  void endAttempt(boolean wasAnswered) {
    if (connection != null) {
      hasLostAttempt |= !wasAnswered;
      if (carried != null) {
        sequences.requeue(carried);
        carried = null;
      }
      connection.forget(this);
      connection = null;
    }
  }
}
