package holdfast;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.Socket;

/** The streams of one socket. They block, and need no mutex. */
final class Channel {
  /** It is below TLS, so closing it never blocks. */
  final Socket socket;

  final DataInputStream in;
  final OutputStream out;

  /** The {@code System.nanoTime()} of the newest bytes, which may be only a part of a frame. */
  volatile long heardAt;

  /** How long the newest {@link #ask} took, in ns. */
  volatile long roundTrip;

  /** {@code top} is the TLS socket, or else {@code socket} itself. */
  Channel(Socket socket, Socket top) throws IOException {
    this.socket = socket;
    out = top.getOutputStream();
    var timed =
        new FilterInputStream(top.getInputStream()) {
          @Override
          public int read(byte[] bytes, int offset, int length) throws IOException {
            int count = super.read(bytes, offset, length);
            heardAt = System.nanoTime();
            return count;
          }
        };
    in = new DataInputStream(new BufferedInputStream(timed, 1 << 16));
  }

  /** Sends a request and waits for its reply. No other request may be open. */
  Row ask(Object[] operation, int timeoutMs) throws IOException {
    Packer request = new Packer();
    request.request(1, timeoutMs, operation);
    socket.setSoTimeout(timeoutMs);
    long askedAt = System.nanoTime();
    request.writeTo(out);
    Row reply = Unpacker.readFrame(in).get(0);
    roundTrip = Math.max(0, heardAt - askedAt);
    socket.setSoTimeout(0);
    return reply;
  }
}
