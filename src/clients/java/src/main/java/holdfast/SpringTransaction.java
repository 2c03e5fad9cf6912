package holdfast;

import static holdfast.HoldfastException.badRequest;

import holdfast.LockOptions.Terms;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import javax.sql.DataSource;

/**
 * Asks Spring for the calling thread's transaction. Reflection keeps Spring out of the build. It
 * needs no mutex.
 */
final class SpringTransaction {
  private static final String MANAGER =
      "org.springframework.transaction.support.TransactionSynchronizationManager";
  private static final String CONNECTIONS = "org.springframework.jdbc.datasource.DataSourceUtils";

  private static final String INSIDE =
      "\"%s\" is acquired inside a Spring transaction, so it would be released before the commit;"
          + " take the lock outside @Transactional, or add withinTransaction() to its options if it"
          + " does not protect that transaction's data or the transaction calls the guard";

  /** Null without Spring. */
  private static final Method IS_ACTIVE = findIsActive();

  private SpringTransaction() {}

  private static Method findIsActive() {
    try {
      return Class.forName(MANAGER).getMethod("isActualTransactionActive");
    } catch (ReflectiveOperationException withoutSpring) {
      return null;
    }
  }

  /** Refuses a lock that ends before the commit, since the next holder would read old data. */
  static void checkAcquire(String name, Terms terms) {
    try {
      if (IS_ACTIVE != null && !terms.isWithinTransaction && (Boolean) IS_ACTIVE.invoke(null)) {
        throw badRequest(INSIDE.formatted(name));
      }
    } catch (ReflectiveOperationException failed) {
      throw new IllegalStateException("Spring does not say whether it has a transaction", failed);
    }
  }

  /**
   * Outside a transaction, or for another data source than its own, Spring would return a new
   * connection. With auto-commit off, the guard would pass on it, while the write commits
   * elsewhere.
   */
  static Connection connection(DataSource dataSource) throws SQLException {
    try {
      Class<?> manager = Class.forName(MANAGER);
      if (!(Boolean) IS_ACTIVE.invoke(null)
          || !(Boolean) manager.getMethod("hasResource", Object.class).invoke(null, dataSource)) {
        throw badRequest(
            "the guard needs a transaction, but Spring has none on this data source; call the"
                + " @Transactional method from another bean, and give its manager's data source");
      }
      var find = Class.forName(CONNECTIONS).getMethod("doGetConnection", DataSource.class);
      return (Connection) find.invoke(null, dataSource);
    } catch (InvocationTargetException failed) {
      throw failed.getCause() instanceof SQLException cause
          ? cause
          : new SQLException("Spring has no connection for the guard", failed.getCause());
    } catch (ReflectiveOperationException missing) {
      throw badRequest("a guard on a DataSource needs spring-jdbc; give a connection: " + missing);
    }
  }
}
