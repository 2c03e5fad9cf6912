package holdfast;

import holdfast.Schema.ErrorReply;
import holdfast.Schema.ModeMismatchReply;
import holdfast.Schema.StaleLeaseReply;

/**
 * A failure of the client or a refusal of the cluster. Tell them apart by the subclass, or by
 * {@link #code()}.
 */
public class HoldfastException extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** The error code. */
  private final String code;

  /** Whether the request may have taken effect. */
  private final boolean isOutcomeUnknown;

  /** The node's reply, or an empty row if the client has decided. */
  private transient Row reply = new Row(new Object[0]);

  /**
   * Makes one, as a test does for a mock.
   *
   * @param code an error code, such as FORBIDDEN
   * @param message the text of {@link #getMessage()}
   * @param isOutcomeUnknown whether the request may have taken effect
   */
  public HoldfastException(String code, String message, boolean isOutcomeUnknown) {
    super(message);
    this.code = code;
    this.isOutcomeUnknown = isOutcomeUnknown;
  }

  /** {@return one of Holdfast's error codes, such as BAD_REQUEST or FORBIDDEN} */
  public String code() {
    return code;
  }

  /**
   * {@return whether the request may have taken effect} After a failed acquire you never hold the
   * lock: the client cancels such a request in the background, and releases any grant.
   */
  public boolean isOutcomeUnknown() {
    return isOutcomeUnknown;
  }

  static HoldfastException of(String code, String message, boolean isUnknown) {
    return typed(code, code + ": " + message, isUnknown);
  }

  private static HoldfastException typed(String code, String text, boolean isUnknown) {
    return switch (code) {
      case "LOCK_BUSY", "WAIT_TIMEOUT" -> new LockBusyException(code, text);
      case "STALE_LEASE", "SESSION_EXPIRED", "LEASE_EXPIRED" -> new LeaseLostException(code, text);
      case "NOT_LEADER",
          "NO_QUORUM",
          "NO_SPACE",
          "OVERLOADED",
          "UNKNOWN_OUTCOME",
          "DEADLINE_PASSED",
          "SHARD_MOVING",
          "WRONG_SHARD" ->
          new UnavailableException(code, text, isUnknown);
      default -> new HoldfastException(code, text, isUnknown);
    };
  }

  static HoldfastException of(Row reply) {
    String code = Schema.errorName(reply.code());
    String message =
        reply.has(ErrorReply.MESSAGE) ? reply.text(ErrorReply.MESSAGE) : meaningOf(code);
    if (code.equals("STALE_LEASE")) {
      message += " (" + Schema.leaseEnd((int) reply.number(StaleLeaseReply.CAUSE)) + ")";
    } else if (code.equals("MODE_MISMATCH")) {
      long capacity = reply.number(ModeMismatchReply.CAPACITY);
      message +=
          capacity == 0
              ? " (it is in use, but not as a semaphore)"
              : " (it is a semaphore with a capacity of " + capacity + ")";
    } else if (code.matches("BAD_REQUEST|LIMIT") && reply.has(ErrorReply.FIELD)) {
      message += " (" + reply.text(ErrorReply.FIELD) + ")";
    }
    HoldfastException error =
        code.isEmpty()
            ? new HoldfastException("UNKNOWN_OUTCOME", "unknown error " + reply.code(), true)
            : of(code, message, code.equals("UNKNOWN_OUTCOME"));
    error.reply = reply;
    return error;
  }

  private static String meaningOf(String code) {
    return switch (code) {
      case "LOCK_BUSY" -> "the lock is taken";
      case "WAIT_TIMEOUT" -> "the lock was still taken when the wait ended";
      case "DEADLOCK" -> "waiting would close a cycle of owners";
      case "DISABLED" -> "an administrator has disabled the lock";
      case "MODE_MISMATCH" -> "the lock is in use with another mode or capacity";
      case "STALE_LEASE" -> "the lease has ended";
      case "SESSION_EXPIRED" -> "the session has ended";
      case "CROSS_SHARD" -> "the locks of a set must be in one shard";
      case "COMPACTED" -> "the next events are no longer kept";
      case "SHARD_MOVING", "WRONG_SHARD" -> "the lock is moving to another shard";
      default -> "the node refused the request";
    };
  }

  static HoldfastException badRequest(String message) {
    return of("BAD_REQUEST", message, false);
  }

  static HoldfastException closed() {
    return of("SHUTTING_DOWN", "the client is closed", false);
  }

  /** The same error with the stack of the calling thread, which may add to it. */
  HoldfastException copy() {
    HoldfastException copy = typed(code, getMessage(), isOutcomeUnknown);
    copy.reply = reply;
    return copy;
  }

  /** The same error, with the name of its lock. */
  HoldfastException about(String name) {
    HoldfastException named = typed(code, getMessage() + " [" + name + "]", isOutcomeUnknown);
    named.reply = reply;
    return named;
  }

  String leaseEnd() {
    return Schema.leaseEnd((int) reply.number(StaleLeaseReply.CAUSE));
  }

  boolean is(String other) {
    return code.equals(other);
  }

  Row reply() {
    return reply;
  }

  /** The field or limit that a refusal names, or "". */
  String field() {
    return reply.text(ErrorReply.FIELD);
  }

  String reason() {
    return reply.text(ErrorReply.REASON);
  }
}
