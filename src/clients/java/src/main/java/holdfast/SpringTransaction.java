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
   * Outside a transaction, Spring would return a new connection. With auto-commit off, the guard
   * would pass on it, while the write commits on another one.
   */
  static Connection connection(DataSource dataSource) throws SQLException {
    try {
      if (!(Boolean) Class.forName(MANAGER).getMethod("isActualTransactionActive").invoke(null)) {
        throw badRequest(
            "the guard needs a transaction, but Spring has none in this thread;"
                + " call the @Transactional method from another bean");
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
