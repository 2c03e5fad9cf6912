package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.locks.ReentrantLock;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.postgresql.ds.PGSimpleDataSource;

class PostgresGuardTest extends Site {
  private static final String IDLE = "idle_in_transaction_session_timeout";
  private Connection database;

  @BeforeEach
  void open() throws SQLException {
    database = keep(DriverManager.getConnection(given("JDBC_URL")));
    database.setAutoCommit(false);
  }

  private String query(String sql) throws SQLException {
    try (Statement statement = database.createStatement();
        ResultSet rows = statement.executeQuery(sql)) {
      assertTrue(rows.next());
      return rows.getString(1);
    }
  }

  @Test
  void aStaleHolderOfAnyNameIsRefused() throws Exception {
    String odd = prefix + "'; \ud83d\udd12 --";
    Lease stale = client.namespace(prefix).acquireAll(List.of("lock", "'; \ud83d\udd12 --"), LONG);
    force(odd);
    FencedLock newer = rival.lock(odd, LONG);
    assertTrue(newer.tryLock());
    PostgresGuard.check(database, newer);
    database.commit();
    assertThrows(StaleTokenException.class, () -> PostgresGuard.check(database, stale));
    assertThrows(SQLException.class, () -> query("SELECT 1"), "the transaction goes on");
  }

  @Test
  void readersPassInAnyOrder() throws Exception {
    Lease older = client.acquire(name, LONG.withShared());
    PostgresGuard.check(database, rival.acquire(name, LONG.withShared()));
    PostgresGuard.check(database, older);
    assertEquals("1", query("SELECT 1"));
  }

  @Test
  void anIdleTransactionIsBounded() throws Exception {
    Lease lease = client.acquire(name, LONG);
    for (String[] limits : new String[][] {{"0", "10s"}, {"1h", "10s"}, {"9s", "9s"}}) {
      query("SELECT set_config('" + IDLE + "', '" + limits[0] + "', true)");
      PostgresGuard.check(database, lease);
      assertEquals(limits[1], query("SHOW " + IDLE));
      database.commit();
    }
    assertEquals("0", query("SHOW " + IDLE));
  }

  @Test
  void theWaitForAMarkIsBoundedAndTheWorkKeepsItsOwnLimit() throws Exception {
    Lease lease = client.acquireAll(List.of(name, name + 2), LONG);
    for (String own : List.of("0", "7min")) {
      query("SELECT set_config('lock_timeout', '" + own + "', true)");
      PostgresGuard.check(database, lease, Duration.ofMinutes(1));
      assertEquals(own, query("SHOW lock_timeout"));
    }
    query("SELECT set_config('" + IDLE + "', '0', true)");
    Connection next = keep(DriverManager.getConnection(given("JDBC_URL")));
    next.setAutoCommit(false);
    assertWaitEnds(() -> PostgresGuard.check(next, lease, Duration.ofMillis(1)));
    next.rollback();
    try (Statement statement = next.createStatement()) {
      statement.execute("SET LOCAL lock_timeout = 1");
    }
    assertWaitEnds(() -> PostgresGuard.check(next, lease));
    assertCode("BAD_REQUEST", () -> PostgresGuard.check(database, lease, Duration.ZERO));
  }

  private static void assertWaitEnds(Executable check) {
    assertEquals("55P03", assertThrows(SQLException.class, check).getSQLState());
  }

  @Test
  void whatCannotBeGuardedIsRefused() throws Exception {
    Lease permit = client.acquire(name, LONG.withPermits(1, 2));
    assertCode("BAD_REQUEST", () -> PostgresGuard.check(database, permit));
    holdfast(NODE, "policy", "set", prefix + "lax", "--fencing", "best-effort");
    Lease lax = client.acquire(prefix + "lax", LONG);
    assertCode("BAD_REQUEST", () -> PostgresGuard.check(database, lax));
    assertCode("BAD_REQUEST", () -> PostgresGuard.check(database, new ReentrantLock()));
    assertThrows(
        IllegalMonitorStateException.class, () -> PostgresGuard.check(database, client.lock(name)));
    assertCode("BAD_REQUEST", () -> PostgresGuard.check(new PGSimpleDataSource(), lax));
    Lease good = client.acquire(prefix + "good", LONG);
    database.setAutoCommit(true);
    assertCode("BAD_REQUEST", () -> PostgresGuard.check(database, good));
  }
}
