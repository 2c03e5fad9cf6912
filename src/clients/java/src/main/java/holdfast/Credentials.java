package holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.Arrays;
import java.util.concurrent.Callable;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;

/**
 * The token and the TLS settings, which are read for each connection. While a source fails, as when
 * files are half replaced, its last good value stays. These calls block, and need no mutex.
 */
final class Credentials {
  private static final int FILE_BYTES_MAX = 4 << 20;

  /** Any of the files may be null. */
  record TlsFiles(Path ca, Path cert, Path key) {}

  private record Loaded(Object contents, SSLContext context) {}

  final boolean allowsPlaintextToken;

  /** True if a credential that the cluster refuses may be replaced. */
  final boolean canChange;

  /** Each is null if there is nothing to read. */
  private final CredentialSource<String> token;

  private final CredentialSource<SSLContext> tls;
  private volatile Loaded loaded;

  /** {@code tokenSource}, {@code files} and {@code context} may be null. Throws BAD_REQUEST. */
  Credentials(
      Scheduler scheduler,
      Callable<String> tokenSource,
      TlsFiles files,
      SSLContext context,
      boolean allowsPlaintextToken,
      boolean canChange) {
    this.allowsPlaintextToken = allowsPlaintextToken;
    this.canChange = canChange;
    loaded = new Loaded(null, context);
    token =
        tokenSource == null
            ? null
            : new CredentialSource<>(scheduler, "the token", () -> checked(tokenSource.call()));
    tls =
        files == null
            ? null
            : new CredentialSource<>(scheduler, "a TLS context from " + files, () -> load(files));
  }

  static String readToken(Path file) throws IOException {
    return new String(read(file), UTF_8).replace("\uFEFF", "");
  }

  /** For a new connection. Returns null without a token. */
  String token() throws InterruptedException {
    return token == null ? null : token.promptly();
  }

  /** For a connection whose token will expire. It waits for the source without a limit. */
  String nextToken() {
    return token == null ? null : token.read();
  }

  /** Returns null for plain text. */
  SSLContext tls() throws InterruptedException {
    return tls == null ? loaded.context : tls.promptly();
  }

  private static String checked(String token) {
    if (token == null || !token.strip().matches("[!-~]{1,8192}")) {
      throw new IllegalArgumentException("it must be one word of printable ASCII");
    }
    return token.strip();
  }

  private SSLContext load(TlsFiles files) throws IOException, GeneralSecurityException {
    byte[][] contents = {read(files.ca), read(files.cert), read(files.key)};
    if (!Arrays.deepEquals(contents, (byte[][]) loaded.contents)) {
      loaded = new Loaded(contents, Pem.context(contents[0], contents[1], contents[2]));
    }
    return loaded.context;
  }

  /** Reads a bounded amount, because the path may be that of a dump. */
  private static byte[] read(Path file) throws IOException {
    if (file == null) {
      return null;
    }
    try (InputStream source = Files.newInputStream(file)) {
      byte[] content = source.readNBytes(FILE_BYTES_MAX + 1);
      if (content.length > FILE_BYTES_MAX) {
        throw new IOException(file + " is larger than " + (FILE_BYTES_MAX >> 20) + " MiB");
      }
      // ASCII in UTF-16, with or without a mark.
      if (Pattern.compile("\0[\t-~]\0").matcher(new String(content, UTF_8)).find()) {
        throw new IOException(file + " is UTF-16; save it as UTF-8");
      }
      return content;
    }
  }
}
