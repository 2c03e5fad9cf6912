package holdfast;

import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;

/** Puts the parts of a client together, from settings that no longer change. It needs no mutex. */
record Assembly(
    String clientName,
    long timeout,
    Function<Scheduler, Credentials> credentials,
    HostNames.Resolver resolver) {

  /** The client is not started yet. {@code clusterId} and {@code hook} may be null. */
  ClientState make(List<Address> endpoints, String clusterId, Consumer<Activity> hook) {
    Threads threads = new Threads();
    Scheduler scheduler = new Scheduler(threads, new Callbacks(threads, hook), timeout);
    HostNames names = new HostNames(threads, resolver);
    Dialer dialer = new Dialer(threads, credentials.apply(scheduler), names, clientName);
    Router router = new Router(scheduler, dialer, endpoints, clusterId);
    return new ClientState(scheduler, dialer, router, this);
  }
}
