package holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.Arrays;
import java.util.concurrent.Callable;
import javax.net.ssl.SSLContext;

/**
 * The token and the TLS settings, which are read for each connection. While a source fails, as when
 * files are half replaced, its last good value stays. These calls block, and need no mutex.
 */
final class Credentials {
  /** Any of the files may be null. */
  record TlsFiles(Path ca, Path cert, Path key) {}

  private record Loaded(Object contents, SSLContext context) {}

  final boolean allowsPlaintextToken;

  /** True if a credential that the cluster refuses may be replaced. */
  final boolean canChange;

  private final Callable<String> tokenSource;
  private final TlsFiles files;
  private volatile String lastToken;
  private volatile Loaded loaded;

  /** {@code tokenSource}, {@code files} and {@code context} may be null. */
  Credentials(
      Callable<String> tokenSource,
      TlsFiles files,
      SSLContext context,
      boolean allowsPlaintextToken,
      boolean canChange) {
    this.tokenSource = tokenSource;
    this.files = files;
    this.allowsPlaintextToken = allowsPlaintextToken;
    this.canChange = canChange;
    loaded = new Loaded(null, context);
  }

  static String readToken(Path file) throws IOException {
    return new String(Files.readAllBytes(file), UTF_8).replace("\uFEFF", "");
  }

  /** Returns null without a token. The source is the user's code. */
  String token() {
    if (tokenSource == null) {
      return null;
    }
    try {
      String token = tokenSource.call();
      if (token == null || !token.strip().matches("[!-~]{1,8192}")) {
        throw new IllegalArgumentException("it must be one word of printable ASCII");
      }
      lastToken = token.strip();
    } catch (Exception e) {
      if (lastToken == null) {
        throw HoldfastException.badRequest("cannot get the token: " + e);
      }
    }
    return lastToken;
  }

  /** Returns null for plain text. */
  SSLContext tls() {
    if (files == null) {
      return loaded.context;
    }
    try {
      byte[][] contents = {read(files.ca), read(files.cert), read(files.key)};
      if (!Arrays.deepEquals(contents, (byte[][]) loaded.contents)) {
        loaded = new Loaded(contents, Pem.context(contents[0], contents[1], contents[2]));
      }
    } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
      if (loaded.context == null) {
        throw HoldfastException.badRequest("cannot use " + files + ": " + e);
      }
    }
    return loaded.context;
  }

  private static byte[] read(Path file) throws IOException {
    return file == null ? null : Files.readAllBytes(file);
  }
}
