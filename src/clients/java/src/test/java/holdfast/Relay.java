package holdfast;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;

/** Stands between a client and a node, whose own address the client cannot resolve. */
final class Relay implements AutoCloseable {
  final AtomicInteger connections = new AtomicInteger();

  /** The connections that have carried more than a hello. A stall can cause other ones. */
  final AtomicInteger used = new AtomicInteger();

  volatile boolean losesReplies;

  /** The address from which it dials the node; null for the default. */
  volatile InetAddress source;

  /** Changes the body of each frame from the node. */
  volatile UnaryOperator<byte[]> edit = body -> body;

  private final ServerSocket server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
  private final List<Socket> sockets = new CopyOnWriteArrayList<>();
  private final List<Socket> dropped = new CopyOnWriteArrayList<>();
  private volatile Address node = Address.parse(Site.NODE).orElseThrow();
  private volatile boolean isCut;

  Relay() throws IOException {
    Site.inThread(this::accept);
  }

  HoldfastClient.Builder builder() {
    HoldfastClient.Builder builder = Site.builder(endpoint());
    builder.resolver =
        host -> {
          if (!host.equals("localhost")) {
            throw new java.net.UnknownHostException(host);
          }
          return new InetAddress[] {server.getInetAddress()};
        };
    return builder;
  }

  void cut() throws IOException {
    isCut = true;
    for (Socket socket : sockets) {
      socket.close();
    }
  }

  /** As a NAT does: nothing more passes, not even a close. */
  void dropOpenConnections() {
    dropped.addAll(sockets);
  }

  /** Another node takes the address. */
  void moveTo(String endpoint) throws IOException {
    node = Address.parse(endpoint).orElseThrow();
    cut();
    heal();
  }

  String endpoint() {
    return "localhost:" + server.getLocalPort();
  }

  long openSockets() {
    return sockets.stream().filter(socket -> !socket.isClosed()).count();
  }

  void heal() {
    losesReplies = false;
    isCut = false;
  }

  @Override
  public void close() throws IOException {
    server.close();
    cut();
  }

  private Void accept() throws IOException {
    while (true) {
      Socket from = server.accept();
      Socket to = new Socket(node.host(), node.port(), source, 0);
      connections.incrementAndGet();
      sockets.addAll(List.of(from, to));
      Site.inThread(() -> pass(from, to, false));
      Site.inThread(() -> pass(to, from, true));
    }
  }

  private Void pass(Socket from, Socket to, boolean isReply) throws IOException {
    try {
      to.setTcpNoDelay(true);
      var in = new DataInputStream(from.getInputStream());
      int frames = 0;
      for (byte[] body = in.readNBytes(in.readInt()); !isCut; body = in.readNBytes(in.readInt())) {
        if (++frames == 2 && !isReply) {
          used.incrementAndGet();
        }
        byte[] passed = isReply ? edit.apply(body) : body;
        if (!(isReply && losesReplies) && !dropped.contains(to)) {
          var frame = ByteBuffer.allocate(4 + passed.length).putInt(passed.length).put(passed);
          to.getOutputStream().write(frame.array());
        }
      }
    } finally {
      if (!dropped.contains(to)) {
        from.close();
        to.close();
      }
    }
    return null;
  }
}
