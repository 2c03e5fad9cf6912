package holdfast;

import java.util.List;

/** The numbers of the protocol, and the operations that this client sends. */
final class Wire {
  static final int OK = 0;
  static final int QUEUED = 1;
  static final int WATCHING = 2;
  static final long WAIT_UNLIMITED_MS = 0xffff_ffffL;

  /** The position of {@code acknowledged} in a logged operation. */
  static final int ACKNOWLEDGED = 3;

  private static final List<String> MACHINE_ERRORS =
      words(
          """
          LOCK_BUSY WAIT_TIMEOUT CANCELLED DEADLOCK DISABLED MODE_MISMATCH SESSION_EXPIRED
          STALE_LEASE REQUEST_MISMATCH REQUEST_FORGOTTEN CONFLICT LIMIT DEADLINE_PASSED BAD_REQUEST
          FORBIDDEN STALE_TOKEN WRONG_SHARD""");
  private static final List<String> NODE_ERRORS =
      words(
          """
          UNAUTHENTICATED NOT_LEADER NO_QUORUM OVERLOADED UNKNOWN_OUTCOME TOO_LARGE
          UNSUPPORTED_VERSION SHUTTING_DOWN COMPACTED CROSS_SHARD NO_SPACE SHARD_MOVING""");
  private static final List<String> LEASE_ENDS =
      words(
          """
          unknown released expired session_expired session_closed forced taken_over restored
          max_hold""");
  private static final List<String> EVENT_TYPES =
      words(
          """
          unknown granted ended queued left disabled enabled refused fenced expelled members access
          settings read unknown unknown restored grace share_ended downgraded delay_ended
          yield_requested shards""");

  private Wire() {}

  private static List<String> words(String text) {
    return List.of(text.split("\\s+"));
  }

  private static String nameOf(List<String> names, long at, String unknown) {
    return at >= 0 && at < names.size() ? names.get((int) at) : unknown;
  }

  /** Returns "" for a code that this version does not know. */
  static String errorName(long code) {
    return code < 40 ? nameOf(MACHINE_ERRORS, code - 10, "") : nameOf(NODE_ERRORS, code - 40, "");
  }

  static String leaseEnd(long cause) {
    return nameOf(LEASE_ENDS, cause, "unknown");
  }

  static String eventType(long type) {
    return nameOf(EVENT_TYPES, type, "unknown");
  }

  /** 0 and false are left out, which keeps an ordinary request on the nodes' fast path. */
  static Long given(long value) {
    return value == 0 ? null : value;
  }

  static Boolean given(boolean value) {
    return value ? true : null;
  }

  static Object[] hello(String clientName, String token, boolean renews) {
    return new Object[] {1, 2, clientName, token, null, null, given(renews)};
  }

  static Object[] ping() {
    return new Object[] {3};
  }

  static Object[] attach(byte[] session, byte[] secret) {
    return new Object[] {5, session, secret};
  }

  static Object[] get(String name) {
    return new Object[] {6, name};
  }

  static Object[] watch(String name, long revision) {
    return new Object[] {11, name, null, given(revision)};
  }

  static Object[] unwatch(long correlation) {
    return new Object[] {12, correlation};
  }

  static Object[] sessionLeases(byte[] session, byte[] secret, long afterToken) {
    return new Object[] {28, session, secret, given(afterToken)};
  }

  static Object[] shardMap() {
    return new Object[] {112};
  }

  static Object[] openSession(byte[] request, long ttlMs, String metadata) {
    return new Object[] {32, request, null, null, null, given(ttlMs), metadata};
  }

  static Object[] renewSession(byte[] session, long ttlMs) {
    return new Object[] {33, null, session, null, null, given(ttlMs)};
  }

  static Object[] closeSession(byte[] session, boolean unfinished) {
    return new Object[] {34, null, session, null, null, given(unfinished)};
  }

  /** What differs between the requests of one acquire. */
  record Extras(long waitMs, boolean acceptsHoldMax, long checkedEpoch, String within) {}

  static Object[] acquire(
      Object request, byte[] session, List<String> names, LockOptions.Terms terms, Extras extras) {
    Object[] operation = new Object[23];
    operation[0] = 36;
    operation[1] = request;
    operation[2] = session;
    operation[5] = names.get(0);
    operation[6] = given(terms.ttlMs);
    operation[7] = extras.waitMs();
    operation[8] = given(terms.mode.number);
    operation[9] = given(terms.permits);
    operation[10] = given(terms.capacity);
    operation[12] = terms.owner;
    operation[13] = terms.metadata;
    operation[15] = given(terms.lockDelayMs);
    operation[16] = given(terms.maxHoldMs);
    operation[17] = given(extras.acceptsHoldMax());
    operation[18] = given(terms.minHoldMs);
    operation[20] = names.size() > 1 ? names.subList(1, names.size()) : null;
    operation[21] = given(extras.checkedEpoch());
    operation[22] = extras.within();
    return operation;
  }

  static Object[] renew(byte[] lease, long ttlMs, String metadata) {
    return new Object[] {37, null, null, null, null, lease, given(ttlMs), metadata};
  }

  static Object[] release(byte[] lease, boolean unfinished, boolean unused) {
    return new Object[] {38, null, null, null, null, lease, given(unfinished), given(unused)};
  }

  static Object[] cancel(byte[] session, Object target, String name, long checkedEpoch) {
    return new Object[] {39, null, session, null, null, target, name, given(checkedEpoch)};
  }
}
