package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Test;

/** A reply that breaks the schema is an error, and never reads as zero. */
class ReplyTest extends Site {
  private static final String NIL = "c0";
  private static final String EMPTY_TEXT = "a0";

  private static void replace(Relay relay, String from, String to) {
    HexFormat hex = HexFormat.of();
    relay.edit = body -> hex.parseHex(hex.formatHex(body).replace(from, to));
  }

  @Test
  void aGrantWithoutItsTtlIsAnErrorAndIsGivenBack() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient own = connect(relay.builder());
    own.acquire(name, LONG).release();
    for (String wrong : List.of(NIL, EMPTY_TEXT)) {
      replace(relay, "ce%08x".formatted(543_210), wrong);
      LockOptions options = LONG.withTtl(Duration.ofMillis(543_210));
      var error = assertCode("UNKNOWN_OUTCOME", () -> own.acquire(name, options));
      assertTrue(error.getMessage().contains("ttl_ms"), error.getMessage());
      untilFree();
    }
  }

  @Test
  void aNodeWithoutATermIsRefusedAsTooOld() throws Exception {
    Relay old = tooOld();
    String message = assertCode("UNSUPPORTED_VERSION", () -> connect(old.builder())).getMessage();
    assertTrue(message.contains(old.endpoint() + ": it runs Holdfast 0.4.0 or earlier"), message);
  }

  @Test
  void aNodeThatIsTooOldEndsNoOutageOfAnother() throws Exception {
    Relay old = tooOld();
    Relay current = keep(new Relay());
    current.cut();
    var builder = old.builder().endpoints(old.endpoint(), current.endpoint());
    Task<HoldfastClient> connecting = inThread(builder::connect);
    until("several rounds", () -> old.connections.get() >= 3 || connecting.result().isDone());
    current.heal();
    assertTrue(keep(connecting.get()).tryAcquire(name).isPresent());
    assertEquals(0, old.used.get());
  }

  /** Shortens the array of each hello, so that it ends before the term. */
  private Relay tooOld() throws IOException {
    Relay relay = keep(new Relay());
    relay.edit =
        body -> {
          int first = headerBytes(body[0]) + 2;
          int last = first + headerBytes(body[first]) - 1;
          body[last] = (byte) (Schema.HelloReply.TERM.position() | (last == first ? 0x90 : 0));
          return body;
        };
    return relay;
  }

  private static int headerBytes(byte leadOfArray) {
    return switch (leadOfArray & 0xff) {
      case 0xdc -> 3;
      case 0xdd -> 5;
      default -> 1;
    };
  }

  @Test
  void aHelloWithoutTheClusterIdIsRefused() throws Exception {
    Relay relay = keep(new Relay());
    replace(relay, "c410" + client.clusterId(), NIL);
    var error = assertThrows(HoldfastException.class, () -> connect(relay.builder()));
    assertTrue(error.getMessage().contains("cluster_id"), error.getMessage());
  }
}
