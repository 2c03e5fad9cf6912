package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import org.junit.jupiter.api.Test;

/** How requests are divided into frames. */
class PackerTest {
  /** A link of 1 Mbit/s carries so much before the first ping is due. */
  private static final int SLOW_LINK_BYTES = 18_750;

  @Test
  void aBurstIsSentInFramesThatASlowLinkDeliversBeforeAnAnswerIsLate() throws Exception {
    var packer = new Packer();
    for (int correlation = 1; correlation <= 2_000; correlation++) {
      packer.request(correlation, 10_000, Wire.get("x".repeat(90)));
    }
    var sent = new ByteArrayOutputStream();
    packer.writeTo(sent);
    var in = new DataInputStream(new ByteArrayInputStream(sent.toByteArray()));
    int requests = 0;
    for (int left = in.available(); left > 0; left = in.available()) {
      requests += Unpacker.readFrame(in).size();
      assertTrue(left - in.available() <= SLOW_LINK_BYTES);
    }
    assertEquals(2_000, requests);
  }
}
