package holdfast;

import static holdfast.HoldfastException.badRequest;

import java.lang.reflect.InvocationTargetException;
import java.sql.Connection;
import java.sql.SQLException;
import javax.sql.DataSource;

/** Finds the connection of Spring's transaction. Reflection keeps Spring out of the build. */
final class SpringTransaction {
  private static final String MANAGER =
      "org.springframework.transaction.support.TransactionSynchronizationManager";
  private static final String CONNECTIONS = "org.springframework.jdbc.datasource.DataSourceUtils";

  private SpringTransaction() {}

  /**
   * Outside a transaction, or for another data source than its own, Spring would return a new
   * connection. With auto-commit off, the guard would pass on it, while the write commits
   * elsewhere.
   */
  static Connection connection(DataSource dataSource) throws SQLException {
    try {
      Class<?> manager = Class.forName(MANAGER);
      if (!(Boolean) manager.getMethod("isActualTransactionActive").invoke(null)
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
