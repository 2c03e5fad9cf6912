package holdfast;

import java.io.IOException;
import java.net.Socket;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Sockets that are closed together, which wakes the threads that wait for them. No mutex. */
final class Sockets {
  private final Set<Socket> open = ConcurrentHashMap.newKeySet();
  private volatile boolean isClosed;

  /** A socket that is added after {@link #close} is closed at once. */
  void add(Socket socket) {
    open.removeIf(Socket::isClosed);
    open.add(socket);
    if (isClosed) {
      closeQuietly(socket);
    }
  }

  void remove(Socket socket) {
    open.remove(socket);
  }

  boolean isClosed() {
    return isClosed;
  }

  void close() {
    isClosed = true;
    open.forEach(Sockets::closeQuietly);
  }

  static void closeQuietly(Socket socket) {
    try {
      socket.close();
    } catch (IOException e) {
      // The descriptor is released in any case.
    }
  }
}
