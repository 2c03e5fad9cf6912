package bench;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;

/** etcd's lock service. Callers with the same lease would share a lock, so each has its own. */
final class Jetcd implements Worker.Library {
  private final Client client;

  Jetcd(String endpoint) {
    client = Client.builder().endpoints("http://" + endpoint).build();
  }

  @Override
  public Worker.Mutex mutex(String name) throws Exception {
    long lease = client.getLeaseClient().grant(3_600).get().getID();
    ByteSequence bytes = ByteSequence.from(name, UTF_8);
    return () -> {
      ByteSequence key = client.getLockClient().lock(bytes, lease).get().getKey();
      return () -> client.getLockClient().unlock(key).get();
    };
  }

  @Override
  public void close() {
    client.close();
  }
}
