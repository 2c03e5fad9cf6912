package holdfast;

import holdfast.Schema.HelloReply;
import holdfast.Schema.MemberRow;
import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.security.cert.CertificateException;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;

/** Opens a connection and says hello. It blocks, so it runs in threads of its own. No mutex. */
final class Dialer {
  /** An open connection. Closing {@code socket}, which is below TLS, never blocks. */
  record Link(Address address, Socket socket, DataInputStream in, OutputStream out, Row hello) {
    String clusterId() {
      return HexFormat.of().formatHex(hello.bytes(HelloReply.CLUSTER_ID));
    }

    boolean isLeader() {
      return hello.number(HelloReply.NODE_ID) == hello.number(HelloReply.LEADER_ID);
    }

    boolean hasShards() {
      return hello.has(HelloReply.SHARD);
    }

    /** The leader's address is first, if the node knows it. */
    List<Address> members() {
      return hello.row(HelloReply.MEMBERS).rows().stream()
          .sorted((a, b) -> Boolean.compare(leads(b), leads(a)))
          .flatMap(member -> Address.parse(member.text(MemberRow.ADDRESS)).stream())
          .toList();
    }

    boolean knowsLeader() {
      return hello.row(HelloReply.MEMBERS).rows().stream().anyMatch(this::leads);
    }

    private boolean leads(Row member) {
      return member.number(MemberRow.NODE_ID) == hello.number(HelloReply.LEADER_ID);
    }

    void close() {
      closeQuietly(socket);
    }
  }

  enum Kind {
    /** Nothing answered. */
    SILENT,
    /** A node of another cluster answered. */
    FOREIGN,
    /** A node answered, but does not serve this client now. */
    PASSING,
    /** The credentials or the TLS settings were refused, which waiting does not cure. */
    REFUSED
  }

  /** Why an address gave no connection to the leader. */
  static final class Fault extends Exception {
    private static final long serialVersionUID = 1;
    final Kind kind;
    final String code;

    Fault(Kind kind, String code, String reason) {
      super(reason, null, false, false);
      this.kind = kind;
      this.code = code;
    }

    Fault(Kind kind, String reason) {
      this(kind, "NO_QUORUM", reason);
    }
  }

  final Credentials credentials;
  final HostNames names;
  final String clientName;

  /** Whether any shard has accepted the credentials. */
  volatile boolean wasAccepted;

  private final Set<Socket> opening = ConcurrentHashMap.newKeySet();
  private volatile boolean isClosed;

  Dialer(Credentials credentials, HostNames names, String clientName) {
    this.credentials = credentials;
    this.names = names;
    this.clientName = clientName;
  }

  /** Tries each address of the host in turn. */
  Link dial(Address address, int timeoutMs) throws Fault {
    try {
      String token = credentials.token();
      SSLContext tls = credentials.tls();
      IOException failure = null;
      for (InetAddress ip : names.resolve(address.host())) {
        try {
          return open(address, ip, timeoutMs, token, tls);
        } catch (IOException e) {
          failure = e;
          names.onFailure(address.host());
        }
      }
      throw faultOf(failure);
    } catch (IOException | InterruptedException | RuntimeException e) {
      throw faultOf(e);
    }
  }

  /** Ends the attempts that are under way. */
  void close() {
    isClosed = true;
    opening.forEach(Dialer::closeQuietly);
  }

  private Link open(Address address, InetAddress ip, int timeoutMs, String token, SSLContext tls)
      throws IOException, Fault {
    boolean isExposed = token != null && tls == null && !ip.isLoopbackAddress();
    if (isExposed && !credentials.allowsPlaintextToken) {
      String advice = "the token would be sent in plain text; use TLS, or allowPlaintextToken";
      throw new Fault(Kind.REFUSED, "BAD_REQUEST", advice);
    }
    Socket socket = new Socket(Proxy.NO_PROXY);
    Link link = null;
    opening.add(socket);
    try {
      if (isClosed) {
        throw new IOException("the client is closed");
      }
      socket.connect(new InetSocketAddress(ip, address.port()), timeoutMs);
      socket.setTcpNoDelay(true);
      socket.setSoTimeout(timeoutMs);
      Socket top = tls == null ? socket : secured(socket, address, tls);
      var in = new DataInputStream(new BufferedInputStream(top.getInputStream(), 1 << 16));
      Packer hello = new Packer();
      hello.request(1, timeoutMs, Wire.hello(clientName, token, false));
      hello.writeTo(top.getOutputStream());
      Row reply = accepted(Unpacker.readFrame(in).get(0), token);
      socket.setSoTimeout(0);
      link = new Link(address, socket, in, top.getOutputStream(), reply);
      return link;
    } finally {
      opening.remove(socket);
      if (link == null) {
        closeQuietly(socket);
      }
    }
  }

  private static Socket secured(Socket socket, Address to, SSLContext tls) throws IOException {
    var top = (SSLSocket) tls.getSocketFactory().createSocket(socket, to.host(), to.port(), true);
    SSLParameters parameters = top.getSSLParameters();
    // By default, an SSLSocket accepts the certificate of any host.
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    top.setSSLParameters(parameters);
    top.startHandshake();
    return top;
  }

  private static Row accepted(Row reply, String token) throws Fault {
    String fault = ReplyCheck.faultOf(Schema.HelloRequest.COMMAND, reply);
    if (fault != null) {
      throw new Fault(Kind.REFUSED, fault);
    } else if (reply.code() == Schema.OK) {
      return reply;
    }
    HoldfastException error = HoldfastException.of(reply);
    if (error.reason().equals("tls_required")) {
      throw new Fault(Kind.REFUSED, "it accepts only TLS; give caFile or HOLDFAST_TLS_CA");
    } else if (error.is("UNAUTHENTICATED")) {
      String which = token == null ? "no token is configured" : "the token was refused";
      throw new Fault(Kind.REFUSED, error.code(), error.getMessage() + "; " + which);
    }
    throw new Fault(Kind.PASSING, error.getMessage());
  }

  private static Fault faultOf(Exception error) {
    String message = String.valueOf(error.getMessage());
    if (error instanceof SSLException && error.getCause() instanceof CertificateException) {
      return new Fault(Kind.REFUSED, "its certificate was not accepted: " + message);
    } else if (error instanceof SSLException && message.contains("unrecognized SSL message")) {
      return new Fault(Kind.REFUSED, "it does not speak TLS");
    }
    return new Fault(Kind.SILENT, reasonOf(error));
  }

  static String reasonOf(Throwable error) {
    if (error instanceof EOFException) {
      return "it closed the connection";
    } else if (error instanceof SocketTimeoutException) {
      return "it did not answer in time";
    }
    return error instanceof IOException ? String.valueOf(error.getMessage()) : error.toString();
  }

  private static void closeQuietly(Socket socket) {
    try {
      socket.close();
    } catch (IOException e) {
      // The descriptor is released in any case.
    }
  }
}
