package holdfast;

import static java.nio.charset.StandardCharsets.UTF_16BE;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A wrong file is refused with its cause. */
class CredentialFileTest {
  @Test
  void aLargeFileIsRefused(@TempDir Path directory) throws IOException {
    Path dump = Files.write(directory.resolve("dump"), new byte[5 << 20]);
    IOException refusal = assertThrows(IOException.class, () -> Credentials.readToken(dump));
    assertTrue(refusal.getMessage().contains("larger than 4 MiB"), refusal.getMessage());
  }

  @Test
  void aFileInUtf16IsRefusedByName(@TempDir Path directory) throws IOException {
    Path file = directory.resolve("wide");
    for (String text : List.of("secret\r\n", "\uFEFFsecret\r\n")) {
      assertEquals("secret", Credentials.readToken(Files.writeString(file, text)).strip());
      for (Charset charset : List.of(UTF_16LE, UTF_16BE)) {
        Files.writeString(file, text, charset);
        for (var builder : List.of(builder().tokenFile(file), builder().caFile(file))) {
          String message = assertThrows(HoldfastException.class, builder::connect).getMessage();
          assertTrue(message.contains(file + " is UTF-16"), message);
        }
      }
    }
  }

  private static HoldfastClient.Builder builder() {
    return HoldfastClient.builder().endpoints("127.0.0.1:1");
  }
}
