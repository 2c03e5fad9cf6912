package holdfast;

import static holdfast.HoldfastException.badRequest;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.locks.Lock;
import javax.sql.DataSource;

/**
 * Checks a fencing token in your PostgreSQL transaction. Install the guard once, with {@code
 * holdfast guard migrate --postgres URL}.
 *
 * <p>Call it first in the transaction, and commit before you release the lock. A later holder then
 * waits until the transaction has ended, and an earlier one can no longer write.
 */
public final class PostgresGuard {
  /**
   * Saves lock_timeout, and sets both limits until the transaction ends. A shorter limit of the
   * caller on idle time stays. OFFSET 0 makes PostgreSQL read the settings before it replaces them.
   */
  private static final String BOUND =
      """
      SELECT set_config('holdfast.lock_timeout', own, true),
        set_config('lock_timeout', coalesce(nullif(?, '0'), nullif(own, '0'), '20s'), true),
        set_config('idle_in_transaction_session_timeout', CASE
          WHEN idle::interval BETWEEN interval '1 millisecond' AND interval '10 seconds'
          THEN idle ELSE '10s' END, true)
      FROM (SELECT current_setting('lock_timeout') AS own,
        current_setting('idle_in_transaction_session_timeout') AS idle OFFSET 0) AS former""";

  /** Restores lock_timeout if the first parameter is true. */
  private static final String GUARD =
      """
      SELECT CASE WHEN ?
        THEN set_config('lock_timeout', current_setting('holdfast.lock_timeout'), true) END
      FROM holdfast.guard(?, ?, ?)""";

  /** All clients use this order, so that two transactions cannot deadlock on the marks. */
  private static final Comparator<String> BY_BYTES =
      Comparator.comparing(name -> name.getBytes(UTF_8), Arrays::compareUnsigned);

  private PostgresGuard() {}

  /**
   * Checks the token for each lock of a lease, and has the server end the transaction if it is idle
   * for 10 s. It waits for an earlier holder's transaction for your {@code lock_timeout}, or for 20
   * s if you have none, and then fails with SQLSTATE 55P03.
   *
   * @param connection a connection with auto-commit turned off
   * @param lease an exclusive or shared lease, whose policy requires fencing
   * @throws StaleTokenException if a later holder has used the database; roll back
   * @throws SQLException if the database fails, or has no guard
   */
  public static void check(Connection connection, Lease lease) throws SQLException {
    guard(connection, lease, 0);
  }

  /**
   * Checks the token with another bound on the wait.
   *
   * @param connection a connection with auto-commit turned off
   * @param lease an exclusive or shared lease, whose policy requires fencing
   * @param wait how long to wait for an earlier holder's transaction, from 1 ms to a day
   * @throws StaleTokenException if a later holder has used the database; roll back
   * @throws SQLException if the wait ends, or the database fails or has no guard
   */
  public static void check(Connection connection, Lease lease, Duration wait) throws SQLException {
    guard(connection, lease, Checks.ms("the wait", wait, Duration.ofMillis(1), Checks.DAY));
  }

  /**
   * Checks the token in the calling thread's Spring transaction. It fails with BAD_REQUEST if there
   * is none, as when a bean calls its own {@code @Transactional} method. It needs spring-jdbc.
   *
   * @param dataSource the data source of the transaction manager; under JTA, give a connection
   * @param lease an exclusive or shared lease, whose policy requires fencing
   * @throws StaleTokenException if a later holder has used the database
   * @throws SQLException if the database fails, or has no guard
   */
  public static void check(DataSource dataSource, Lease lease) throws SQLException {
    check(SpringTransaction.connection(Checks.given("the data source", dataSource)), lease);
  }

  /**
   * Checks the token in Spring's transaction, with another bound on the wait.
   *
   * @param dataSource the data source of the transaction manager; under JTA, give a connection
   * @param lease an exclusive or shared lease, whose policy requires fencing
   * @param wait how long to wait for an earlier holder's transaction, from 1 ms to a day
   * @throws StaleTokenException if a later holder has used the database
   * @throws SQLException if the wait ends, or the database fails or has no guard
   */
  public static void check(DataSource dataSource, Lease lease, Duration wait) throws SQLException {
    check(SpringTransaction.connection(Checks.given("the data source", dataSource)), lease, wait);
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

  /** A {@code waitMs} of 0 stands for the default. */
  private static void guard(Connection connection, Lease lease, long waitMs) throws SQLException {
    if (Checks.given("the lease", lease).mode() == Mode.SEMAPHORE
        || lease.hold.grant.isBestEffort()) {
      throw badRequest("the token of a semaphore or of a best-effort lease cannot be guarded");
    } else if (Checks.given("the connection", connection).getAutoCommit()) {
      throw badRequest("the guard needs a transaction, but the connection has auto-commit on");
    }
    try (PreparedStatement bound = connection.prepareStatement(BOUND);
        PreparedStatement guard = connection.prepareStatement(GUARD)) {
      bound.setString(1, String.valueOf(waitMs));
      bound.execute();
      guard.setLong(3, lease.token());
      guard.setString(4, lease.mode() == Mode.SHARED ? "shared" : "exclusive");
      List<String> names = lease.names().stream().sorted(BY_BYTES).toList();
      for (int at = 0; at < names.size(); at++) {
        guard.setBoolean(1, at == names.size() - 1);
        guard.setString(2, names.get(at));
        guard.execute();
      }
    } catch (SQLException error) {
      if ("HF001".equals(error.getSQLState())) {
        throw new StaleTokenException("the database has seen a newer token than " + lease, error);
      }
      throw error;
    }
  }
}
