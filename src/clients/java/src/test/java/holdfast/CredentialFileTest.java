package holdfast;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A wrong file is not read whole. */
class CredentialFileTest {
  @Test
  void aLargeFileIsRefused(@TempDir Path directory) throws IOException {
    Path dump = Files.write(directory.resolve("dump"), new byte[5 << 20]);
    IOException refusal = assertThrows(IOException.class, () -> Credentials.readToken(dump));
    assertTrue(refusal.getMessage().contains("larger than 4 MiB"), refusal.getMessage());
  }
}
