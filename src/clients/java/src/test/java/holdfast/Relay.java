package holdfast;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;

/** Stands between a client and a node, whose own address the client cannot resolve. */
final class Relay implements AutoCloseable {
  final AtomicInteger connections = new AtomicInteger();
  volatile boolean losesReplies;

  private final ServerSocket server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
  private final List<Socket> sockets = new CopyOnWriteArrayList<>();
  private final Address node = Address.parse(Site.NODE).orElseThrow();
  private volatile boolean isCut;

  Relay() throws IOException {
    Site.inThread(this::accept);
  }

  HoldfastClient.Builder builder() {
    HoldfastClient.Builder builder = Site.builder("localhost:" + server.getLocalPort());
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
      Socket to = new Socket(node.host(), node.port());
      connections.incrementAndGet();
      sockets.addAll(List.of(from, to));
      Site.inThread(() -> pass(from, to, false));
      Site.inThread(() -> pass(to, from, true));
    }
  }

  private Void pass(Socket from, Socket to, boolean isReply) throws IOException {
    try (from;
        to) {
      to.setTcpNoDelay(true);
      byte[] bytes = new byte[1 << 16];
      for (int count = from.getInputStream().read(bytes);
          count > 0 && !isCut;
          count = from.getInputStream().read(bytes)) {
        if (!(isReply && losesReplies)) {
          to.getOutputStream().write(bytes, 0, count);
        }
      }
    }
    return null;
  }
}
