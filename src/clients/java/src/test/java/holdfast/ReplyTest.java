package holdfast;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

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
  void aHelloWithoutTheClusterIdIsRefused() throws Exception {
    Relay relay = keep(new Relay());
    replace(relay, "c410" + client.clusterId(), NIL);
    var error = assertThrows(HoldfastException.class, () -> connect(relay.builder()));
    assertTrue(error.getMessage().contains("cluster_id"), error.getMessage());
  }
}
