package holdfast;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.List;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** Makes TLS settings from the contents of PEM files. */
final class Pem {
  private static final char[] NO_PASSWORD = {};

  private Pem() {}

  /** A node would only close the connection, without saying why. */
  private static void checkPair(PrivateKey key, Certificate own) throws GeneralSecurityException {
    String kind = key.getAlgorithm();
    if (kind.equals("RSASSA-PSS")) {
      return; // Its signatures need parameters.
    }
    Signature signature =
        Signature.getInstance(
            kind.equals("RSA") ? "SHA256withRSA" : kind.equals("EC") ? "SHA256withECDSA" : kind);
    signature.initSign(key);
    byte[] signed = signature.sign();
    signature.initVerify(own.getPublicKey());
    if (!signature.verify(signed)) {
      throw new GeneralSecurityException("the key is not that of the certificate");
    }
  }

  /** Without {@code ca} it trusts the JVM's CAs, and without {@code cert} it has no identity. */
  static SSLContext context(byte[] ca, byte[] cert, byte[] key)
      throws GeneralSecurityException, IOException {
    KeyStore trusted = null;
    if (ca != null) {
      trusted = emptyStore();
      for (Certificate each : certificates(ca)) {
        trusted.setCertificateEntry("ca-" + trusted.size(), each);
      }
    }
    var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trust.init(trusted);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(cert == null ? null : identity(cert, key), trust.getTrustManagers(), null);
    return context;
  }

  private static KeyManager[] identity(byte[] cert, byte[] key)
      throws GeneralSecurityException, IOException {
    Certificate[] chain = certificates(cert);
    List<byte[]> keys = blocks(key, "PRIVATE KEY");
    if (keys.isEmpty()) {
      throw new InvalidKeySpecException(
          "the key is not unencrypted PKCS #8; convert it with openssl pkcs8 -topk8 -nocrypt");
    }
    KeyFactory factory = KeyFactory.getInstance(chain[0].getPublicKey().getAlgorithm());
    PrivateKey secret = factory.generatePrivate(new PKCS8EncodedKeySpec(keys.get(0)));
    checkPair(secret, chain[0]);
    KeyStore store = emptyStore();
    store.setKeyEntry("client", secret, NO_PASSWORD, chain);
    var managers = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    managers.init(store, NO_PASSWORD);
    return managers.getKeyManagers();
  }

  private static KeyStore emptyStore() throws GeneralSecurityException, IOException {
    KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
    store.load(null, null);
    return store;
  }

  private static Certificate[] certificates(byte[] pem) throws CertificateException {
    List<byte[]> blocks = blocks(pem, "CERTIFICATE");
    if (blocks.isEmpty()) {
      throw new CertificateException("a file has no certificate in PEM format");
    }
    CertificateFactory factory = CertificateFactory.getInstance("X.509");
    Certificate[] all = new Certificate[blocks.size()];
    for (int at = 0; at < all.length; at++) {
      all[at] = factory.generateCertificate(new ByteArrayInputStream(blocks.get(at)));
    }
    return all;
  }

  private static List<byte[]> blocks(byte[] pem, String label) {
    return Pattern.compile("-----BEGIN " + label + "-----([^-]*)-----END " + label + "-----")
        .matcher(new String(pem, ISO_8859_1))
        .results()
        .map(block -> Base64.getMimeDecoder().decode(block.group(1)))
        .toList();
  }
}
