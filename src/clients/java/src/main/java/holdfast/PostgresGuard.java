package holdfast;

import static holdfast.HoldfastException.badRequest;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.Comparator;
import java.util.concurrent.locks.Lock;

/**
 * Checks a fencing token in your PostgreSQL transaction. Install the guard once, with {@code
 * holdfast guard migrate --postgres URL}.
 *
 * <p>Call it first in the transaction, and commit before you release the lock. A later holder then
 * waits until the transaction has ended, and an earlier one can no longer write.
 */
public final class PostgresGuard {
  /** A paused process would block the next holder. A shorter limit of the caller stays. */
  private static final String BOUND =
      """
      SELECT set_config('idle_in_transaction_session_timeout', '10s', true)
      WHERE current_setting('idle_in_transaction_session_timeout')::interval
        NOT BETWEEN interval '1 millisecond' AND interval '10 seconds'""";

  /** All clients use this order, so that two transactions cannot deadlock on the marks. */
  private static final Comparator<String> BY_BYTES =
      Comparator.comparing(name -> name.getBytes(UTF_8), Arrays::compareUnsigned);

  private PostgresGuard() {}

  /**
   * Checks the token for each lock of a lease, and has the server end the transaction if it is idle
   * for 10 s.
   *
   * @param connection a connection with auto-commit turned off
   * @param lease an exclusive or shared lease, whose policy requires fencing
   * @throws StaleTokenException if a later holder has used the database; roll back
   * @throws SQLException if the database fails, or has no guard
   */
  public static void check(Connection connection, Lease lease) throws SQLException {
    if (Checks.given("the lease", lease).mode() == Mode.SEMAPHORE
        || lease.hold.grant.isBestEffort()) {
      throw badRequest("the token of a semaphore or of a best-effort lease cannot be guarded");
    } else if (Checks.given("the connection", connection).getAutoCommit()) {
      throw badRequest("the guard needs a transaction, but the connection has auto-commit on");
    }
    try (PreparedStatement bound = connection.prepareStatement(BOUND);
        PreparedStatement guard = connection.prepareStatement("SELECT holdfast.guard(?, ?, ?)")) {
      bound.execute();
      guard.setLong(2, lease.token());
      guard.setString(3, lease.mode() == Mode.SHARED ? "shared" : "exclusive");
      for (String name : lease.names().stream().sorted(BY_BYTES).toList()) {
        guard.setString(1, name);
        guard.execute();
      }
    } catch (SQLException error) {
      if ("HF001".equals(error.getSQLState())) {
        throw new StaleTokenException("the database has seen a newer token than " + lease, error);
      }
      throw error;
    }
  }

  /**
   * Checks the token of a lock that the calling thread has entered.
   *
   * @param connection a connection with auto-commit turned off
   * @param lock a {@link FencedLock}, which may be from a {@code HoldfastLockRegistry}
   * @throws StaleTokenException if a later holder has used the database; roll back
   * @throws SQLException if the database fails, or has no guard
   */
  public static void check(Connection connection, Lock lock) throws SQLException {
    if (!(lock instanceof FencedLock fenced)) {
      throw badRequest("only a lock of Holdfast has a fencing token");
    }
    check(connection, fenced.lease());
  }
}
