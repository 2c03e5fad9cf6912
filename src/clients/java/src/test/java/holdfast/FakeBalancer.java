package holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/** A load balancer before scripted nodes, which only say who leads. */
final class FakeBalancer implements AutoCloseable {
  /** The leader's id is also the term. */
  record Node(int id, int leaderId) {}

  static final Node SILENT = new Node(0, 0);

  private static final Field OPERATION = Field.required(2, "operation", Field.ValueType.ROW);
  private static final Field COMMAND = Field.required(0, "command", Field.ValueType.NUMBER);
  private static final Field CLIENT_NAME =
      Field.required(Schema.HelloRequest.CLIENT_NAME, "client_name", Field.ValueType.TEXT);

  /** The client name that gets {@link #choices}. The client's own dials must not use them up. */
  static final String PROBE = "probe";

  /** The nodes for the probe's next connections. Further ones are silent. */
  final Queue<Node> choices = new ConcurrentLinkedQueue<>();

  /** The node for all other connections. */
  private final Node usual;

  private final ServerSocket server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
  private final Sockets sockets = new Sockets();

  /** All nodes advertise this port, which never answers. */
  private final ServerSocket advertised = new ServerSocket(0, 50, server.getInetAddress());

  FakeBalancer(Node usual) throws IOException {
    this.usual = usual;
    new Thread(this::acceptAll).start();
  }

  String endpoint() {
    return "127.0.0.1:" + server.getLocalPort();
  }

  @Override
  public void close() throws IOException {
    server.close();
    advertised.close();
    sockets.close();
  }

  private void acceptAll() {
    try {
      while (true) {
        Socket socket = server.accept();
        sockets.add(socket);
        new Thread(() -> serve(socket)).start();
      }
    } catch (IOException closed) {
      // The test is over.
    }
  }

  private Node choose(Row hello) {
    return PROBE.equals(hello.text(CLIENT_NAME)) ? choices.poll() : usual;
  }

  private void serve(Socket socket) {
    Node node = null;
    try {
      socket.setTcpNoDelay(true);
      var in = new DataInputStream(socket.getInputStream());
      var out = new DataOutputStream(socket.getOutputStream());
      while (true) {
        for (Row request : Unpacker.readFrame(in)) {
          long command = request.row(OPERATION).number(COMMAND);
          node = node == null ? choose(request.row(OPERATION)) : node;
          if (node == null || node.equals(SILENT)) {
            return;
          } else if (command == Schema.RelayRequest.COMMAND) {
            node = new Node(node.leaderId(), node.leaderId());
          }
          List<Object> reply = new ArrayList<>();
          reply.addAll(Arrays.asList(request.number(Schema.Reply.CORRELATION), Schema.OK, 1, null));
          reply.addAll(resultOf(command, node.id(), node.leaderId()));
          var frame = new ByteArrayOutputStream();
          pack(new DataOutputStream(frame), List.of(1, 0, reply));
          out.writeInt(frame.size());
          frame.writeTo(out);
        }
      }
    } catch (IOException closed) {
      // The client has left.
    }
  }

  private List<?> resultOf(long command, int id, int leaderId) {
    String address = "127.0.0.1:" + advertised.getLocalPort();
    List<?> members = List.of(List.of(1, address), List.of(2, address), List.of(3, address));
    return command == Schema.HelloRequest.COMMAND
        ? Arrays.asList(2, 0, id, leaderId, 0, new byte[16], 0, members, null, null, leaderId)
        : List.of(leaderId, members, leaderId);
  }

  private static void pack(DataOutputStream out, Object value) throws IOException {
    if (value instanceof Number number) {
      out.write(0xce);
      out.writeInt(number.intValue());
    } else if (value instanceof String text) {
      out.write(0xa0 | text.length());
      out.write(text.getBytes(UTF_8));
    } else if (value instanceof byte[] bytes) {
      out.writeShort(0xc400 | bytes.length);
      out.write(bytes);
    } else if (value instanceof List<?> list) {
      out.write(0x90 | list.size());
      for (Object each : list) {
        pack(out, each);
      }
    } else {
      out.write(0xc0);
    }
  }
}
