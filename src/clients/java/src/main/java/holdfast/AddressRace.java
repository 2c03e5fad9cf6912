package holdfast;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import holdfast.Dialer.Fault;
import holdfast.Dialer.Kind;
import java.net.InetAddress;
import java.net.Proxy;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

/**
 * Connects to the first IP address of a host that answers. Attempts overlap as in RFC 8305, so a
 * silent address costs only STAGGER_MS. It blocks, and needs no mutex.
 */
final class AddressRace {
  private static final long STAGGER_MS = 150;

  interface Opener {
    Link open(Socket socket, InetAddress ip) throws Fault;
  }

  /** Exactly one of the two is null. */
  private record Outcome(Link link, Fault fault) {}

  private final BlockingQueue<Outcome> outcomes = new LinkedBlockingQueue<>();
  private final Sockets losers = new Sockets();
  private final Threads threads;
  private final Opener opener;

  AddressRace(Threads threads, Opener opener) {
    this.threads = threads;
    this.opener = opener;
  }

  /** If all fail, it throws the fault of a node that has answered, if there is one. */
  Link run(List<InetAddress> ips) throws Fault, InterruptedException {
    if (ips.size() == 1) {
      return opener.open(new Socket(Proxy.NO_PROXY), ips.get(0));
    }
    try {
      return race(ips);
    } finally {
      losers.close();
    }
  }

  private Link race(List<InetAddress> ips) throws Fault, InterruptedException {
    Fault fault = new Fault(Kind.SILENT, "its name has no address");
    int started = 0;
    int failed = 0;
    while (failed < ips.size()) {
      if (started < ips.size()) {
        start(ips.get(started++));
      }
      Outcome outcome = outcomes.poll(STAGGER_MS, MILLISECONDS);
      if (outcome != null && outcome.link != null) {
        losers.remove(outcome.link.channel().socket);
        return outcome.link;
      } else if (outcome != null) {
        failed++;
        fault = fault.kind == Kind.SILENT ? outcome.fault : fault;
      }
    }
    throw fault;
  }

  private void start(InetAddress ip) {
    Socket socket = new Socket(Proxy.NO_PROXY);
    losers.add(socket);
    threads.start(
        "dial",
        () -> {
          try {
            outcomes.add(new Outcome(opener.open(socket, ip), null));
          } catch (Fault | RuntimeException | Error error) {
            outcomes.add(new Outcome(null, Dialer.faultOf(error)));
          }
        });
  }
}
