package holdfast.users;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import holdfast.HoldfastExtension;
import holdfast.Lease;
import holdfast.LeaseLostException;
import holdfast.LockBusyException;
import holdfast.LockLostException;
import holdfast.LockOptions;
import holdfast.StaleTokenException;
import holdfast.UnavailableException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Proxy;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.RegisterExtension;

/** What a program's tests can do from outside the client's package. */
class ExtensionTest {
  private static final String NODE_PROGRAM = System.getenv("TEST_NODE_PROGRAM");
  private static final String CLI = System.getenv("TEST_CLI");

  @RegisterExtension static final HoldfastExtension NODE = new HoldfastExtension(NODE_PROGRAM, CLI);

  @AfterAll
  static void theNodeOutlivesItsTestsAndNestedClasses() {
    assertTrue(NODE.client().tryAcquire("last").isPresent());
  }

  @Test
  void aRivalKeepsTheLockUntilItIsRevoked() throws Exception {
    Lease theirs = NODE.client().acquire("busy");
    assertTrue(NODE.client().tryAcquire("busy").isEmpty());
    NODE.revoke("busy");
    assertFalse(theirs.isHeld());
    assertThrows(UncheckedIOException.class, () -> NODE.revoke("busy"));
    assertTrue(NODE.client().tryAcquire("busy").isPresent());
  }

  @Test
  void workCanRevokeItsOwnLock() {
    HoldfastClient client = NODE.client();
    assertThrows(
        LeaseLostException.class,
        () ->
            client.withLock(
                "job",
                LockOptions.defaults().withShared(),
                lease -> {
                  NODE.revoke("job");
                  assertFalse(lease.isHeld());
                  return null;
                }));
  }

  @Test
  void aCommandThatFailsSaysWhy() throws Exception {
    assertTrue(failureOf("no-such-holdfast").contains("on the PATH"));
    assertTrue(failureOf(NODE_PROGRAM, CLI, "no-such-word").contains("no-such-word"));
  }

  private static String failureOf(String... command) throws IOException {
    var extension = new HoldfastExtension(command);
    var context =
        (ExtensionContext)
            Proxy.newProxyInstance(
                ExtensionContext.class.getClassLoader(),
                new Class<?>[] {ExtensionContext.class},
                (self, method, arguments) -> method.getName().equals("equals"));
    String message = assertThrows(IOException.class, () -> extension.beforeAll(context)).toString();
    extension.afterAll(context);
    assertThrows(IllegalStateException.class, extension::endpoint);
    return message;
  }

  @Test
  void aMockCanMakeEachException() {
    var lost = new LeaseLostException("LEASE_EXPIRED", "lost");
    List<HoldfastException> all =
        List.of(
            new HoldfastException("FORBIDDEN", "refused", false),
            new LockBusyException("LOCK_BUSY", "busy"),
            new UnavailableException("NO_QUORUM", "down", true),
            new StaleTokenException("stale", null),
            lost);
    assertEquals(
        List.of("FORBIDDEN", "LOCK_BUSY", "NO_QUORUM", "STALE_TOKEN", "LEASE_EXPIRED"),
        all.stream().map(HoldfastException::code).toList());
    assertEquals(lost, new LockLostException(lost).getCause());
  }

  @Nested
  class WithAFieldOfTheInstance {
    @RegisterExtension final HoldfastExtension own = new HoldfastExtension(NODE_PROGRAM, CLI);

    private static HoldfastClient client;
    private static long processes;

    @Test
    void aTestHasItsOwnNode() {
      assertNotEquals(NODE.endpoint(), own.endpoint());
      client = own.client();
      assertTrue(client.tryAcquire("left").isPresent());
      processes = ProcessHandle.current().children().count();
    }

    @AfterAll
    static void itsNodeAndClientsEndWithIt() {
      assertEquals(processes - 1, ProcessHandle.current().children().count());
      var closed = assertThrows(HoldfastException.class, () -> client.tryAcquire("left"));
      assertEquals("SHUTTING_DOWN", closed.code());
    }
  }
}
