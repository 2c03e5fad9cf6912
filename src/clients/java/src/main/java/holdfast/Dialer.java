package holdfast;

import holdfast.Schema.HelloReply;
import java.io.EOFException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.security.cert.CertificateException;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;

/** Opens a connection and says hello. It blocks, so it runs in threads of its own. No mutex. */
final class Dialer {
  static final int TIMEOUT_MS = 2_000;

  enum Kind {
    /** Nothing answered. */
    SILENT,
    /** A node of another cluster answered. */
    FOREIGN,
    /** A node answered, but does not serve this client now. */
    PASSING,
    /** The credentials or the TLS settings were refused, which waiting does not cure. */
    REFUSED,
    /** A node of 0.4.0 or earlier answered. It says nothing about the other addresses. */
    TOO_OLD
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

  /** What a hello presents. Either may be null. */
  private record Login(String token, String replaces) {}

  final Credentials credentials;
  final HostNames names;
  final String clientName;

  /** Whether any shard has accepted the credentials. */
  volatile boolean wasAccepted;

  private final Threads threads;
  private final Sockets opening = new Sockets();

  Dialer(Threads threads, Credentials credentials, HostNames names, String clientName) {
    this.threads = threads;
    this.credentials = credentials;
    this.names = names;
    this.clientName = clientName;
  }

  /**
   * Adds its sockets to {@code group}, whose close ends the attempt and closes the link. {@code
   * replaces} is the key of a silent connection, or null.
   */
  Link dial(Address address, int timeoutMs, Sockets group, String replaces) throws Fault {
    try {
      String token = credentials.token();
      SSLContext tls = credentials.tls();
      AddressRace.Opener opener =
          (socket, ip) -> {
            group.add(socket);
            return open(socket, address, ip, timeoutMs, new Login(token, replaces), tls);
          };
      return new AddressRace(threads, opener).run(names.resolve(address.host()));
    } catch (IOException | InterruptedException | RuntimeException e) {
      throw faultOf(e);
    }
  }

  /** Returns the link with the node's present view. A fault closes it. */
  static Link refresh(Link link, int timeoutMs) throws Fault {
    try {
      View view = View.ofMembers(query(link, Wire.members(), timeoutMs));
      return new Link(link.address(), link.channel(), link.hello(), view, link.isRelayed());
    } catch (Fault | IOException | RuntimeException e) {
      link.close();
      throw faultOf(e);
    }
  }

  /** Asks a follower to relay the link, and says hello to the leader. A fault closes the link. */
  Link relay(Link link, int timeoutMs, String replaces) throws Fault {
    try {
      String token = credentials.token();
      query(link, Wire.relay(), timeoutMs);
      Row hello = greet(link.channel(), new Login(token, replaces), timeoutMs);
      // A node that has become the leader meanwhile answers the hello itself.
      boolean isRelayed = hello.number(HelloReply.NODE_ID) != link.nodeId();
      return new Link(link.address(), link.channel(), hello, View.ofHello(hello), isRelayed);
    } catch (Fault | IOException | InterruptedException | RuntimeException e) {
      link.close();
      throw faultOf(e);
    }
  }

  /** Ends the attempts that are under way. */
  void close() {
    opening.close();
  }

  private Link open(
      Socket socket, Address address, InetAddress ip, int timeoutMs, Login login, SSLContext tls)
      throws Fault {
    Link link = null;
    opening.add(socket);
    try {
      boolean isExposed = login.token != null && tls == null && !ip.isLoopbackAddress();
      if (isExposed && !credentials.allowsPlaintextToken) {
        String advice = "the token would be sent in plain text; use TLS, or allowPlaintextToken";
        throw new Fault(Kind.REFUSED, "BAD_REQUEST", advice);
      }
      socket.connect(new InetSocketAddress(ip, address.port()), timeoutMs);
      socket.setTcpNoDelay(true);
      socket.setSoTimeout(timeoutMs);
      var channel = new Channel(socket, tls == null ? socket : secured(socket, address, tls));
      Row hello = greet(channel, login, timeoutMs);
      link = new Link(address, channel, hello, View.ofHello(hello), false);
      return link;
    } catch (IOException e) {
      names.onFailure(address.host());
      throw faultOf(e);
    } finally {
      opening.remove(socket);
      if (link == null) {
        Sockets.closeQuietly(socket);
      }
    }
  }

  private static Row query(Link link, Object[] operation, int timeoutMs) throws IOException, Fault {
    Row reply = link.channel().ask(operation, timeoutMs);
    String fault = ReplyCheck.faultOf((Integer) operation[0], reply);
    if (fault != null || reply.code() != Schema.OK) {
      throw new Fault(
          Kind.PASSING, fault != null ? fault : HoldfastException.of(reply).getMessage());
    }
    return reply;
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

  private Row greet(Channel channel, Login login, int timeoutMs) throws IOException, Fault {
    Row reply = channel.ask(Wire.hello(clientName, login.token, false, login.replaces), timeoutMs);
    String fault = ReplyCheck.faultOf(Schema.HelloRequest.COMMAND, reply);
    if (fault != null) {
      throw new Fault(Kind.REFUSED, fault);
    } else if (reply.code() == Schema.OK && !reply.has(HelloReply.TERM)) {
      String advice = "it runs Holdfast 0.4.0 or earlier; upgrade the nodes first";
      throw new Fault(Kind.TOO_OLD, "UNSUPPORTED_VERSION", advice);
    } else if (reply.code() == Schema.OK) {
      return reply;
    }
    HoldfastException error = HoldfastException.of(reply);
    if (error.reason().equals("tls_required")) {
      throw new Fault(Kind.REFUSED, "it accepts only TLS; give caFile or HOLDFAST_TLS_CA");
    } else if (error.is("UNAUTHENTICATED")) {
      String which = login.token == null ? "no token is configured" : "the token was refused";
      throw new Fault(Kind.REFUSED, error.code(), error.getMessage() + "; " + which);
    }
    throw new Fault(Kind.PASSING, error.getMessage());
  }

  static Fault faultOf(Throwable error) {
    String message = String.valueOf(error.getMessage());
    if (error instanceof Fault fault) {
      return fault;
    } else if (error instanceof SSLException && error.getCause() instanceof CertificateException) {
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
}
