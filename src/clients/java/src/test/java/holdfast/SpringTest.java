package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.event.EventListener;
import org.springframework.integration.dsl.IntegrationFlow;
import org.springframework.integration.leader.Context;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.leader.event.OnRevokedEvent;
import org.springframework.integration.support.MessageBuilder;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.messaging.MessageChannel;
import org.springframework.messaging.PollableChannel;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The two adapters under their real consumers, in Spring Boot applications. */
class SpringTest extends Site {
  private static final BlockingQueue<Long> runs = new LinkedBlockingQueue<>();

  static class Job {
    private final HoldfastLockProvider provider;

    Job(HoldfastLockProvider provider) {
      this.provider = provider;
    }

    @Scheduled(fixedDelay = 20)
    @SchedulerLock(name = "report", lockAtLeastFor = "10m")
    public void run() {
      runs.add(provider.lease("report").token());
    }
  }

  static class Resignations {
    final BlockingQueue<OnRevokedEvent> events = new LinkedBlockingQueue<>();

    @EventListener
    void add(OnRevokedEvent event) {
      events.add(event);
    }
  }

  @Configuration
  @EnableAutoConfiguration
  @EnableScheduling
  @EnableSchedulerLock(defaultLockAtMostFor = "10m")
  static class Application {
    @Bean
    HoldfastClient holdfast(HoldfastClient.Builder builder) {
      return builder.connectInBackground();
    }

    @Bean
    HealthIndicator holdfastHealthIndicator(HoldfastClient client) {
      return () -> {
        try {
          client.ping(Duration.ofMillis(800));
          return Health.up().build();
        } catch (HoldfastException error) {
          return Health.down(error).build();
        }
      };
    }

    @Bean
    HoldfastLockProvider provider(HoldfastClient client, @Value("${prefix}") String prefix) {
      return new HoldfastLockProvider(client.namespace(prefix));
    }

    @Bean
    HoldfastLockRegistry registry(HoldfastClient client, @Value("${prefix}") String prefix) {
      return new HoldfastLockRegistry(client.namespace(prefix));
    }

    @Bean
    Resignations resignations() {
      return new Resignations();
    }

    @Bean
    Job job(HoldfastLockProvider provider) {
      return new Job(provider);
    }

    @Bean
    LockRegistryLeaderInitiator initiator(HoldfastLockRegistry registry) {
      String id = UUID.randomUUID().toString();
      return new LockRegistryLeaderInitiator(registry, new DefaultCandidate(id, "lock"));
    }

    @Bean
    IntegrationFlow parts(HoldfastLockRegistry registry) {
      return flow ->
          flow.aggregate(each -> each.lockRegistry(registry)).channel(c -> c.queue("wholes"));
    }
  }

  private ConfigurableApplicationContext start(HoldfastClient.Builder builder) {
    return keep(
        new SpringApplicationBuilder(Application.class)
            .initializers(context -> context.getBeanFactory().registerSingleton("builder", builder))
            .registerShutdownHook(false)
            .run(
                "--prefix=" + prefix, "--spring.main.banner-mode=off", "--logging.level.root=off"));
  }

  private static boolean leads(ConfigurableApplicationContext application) {
    return application.getBean(LockRegistryLeaderInitiator.class).getContext().isLeader();
  }

  @Test
  void twoApplicationsStartInAnOutageAndShareAJobALeaderAndAnAggregator() throws Exception {
    Relay relay = keep(new Relay());
    relay.cut();
    ConfigurableApplicationContext first = start(relay.builder());
    var indicator = first.getBean("holdfastHealthIndicator", HealthIndicator.class);
    assertEquals("DOWN", indicator.health().getStatus().getCode());
    assertFalse(leads(first));
    relay.heal();
    until("the health check", () -> indicator.health().getStatus().getCode().equals("UP"));
    until("a leader", () -> leads(first));
    ConfigurableApplicationContext second = start(builder(NODE));
    assertTrue(runs.take() > 0);
    assertFalse(leads(second));

    UUID group = UUID.randomUUID();
    MessageChannel input = second.getBean("parts.input", MessageChannel.class);
    List<Task<Boolean>> senders = new ArrayList<>();
    for (int part = 1; part <= 20; part++) {
      var message = MessageBuilder.withPayload(part).pushSequenceDetails(group, part, 20).build();
      senders.add(inThread(() -> input.send(message)));
    }
    for (Task<Boolean> sender : senders) {
      assertTrue(sender.get());
    }
    var whole = second.getBean("wholes", PollableChannel.class).receive();
    assertEquals(20, ((List<?>) whole.getPayload()).size());

    // The leader learns of this at its next renewal, and must then resign.
    force(name);
    until("a resignation", () -> !first.getBean(Resignations.class).events.isEmpty());
    until("one leader", () -> leads(first) != leads(second));
    first.close();
    until("the other to lead", () -> leads(second));
    assertTrue(runs.isEmpty(), "the job has run twice");
  }

  @Test
  void theRegistryKeepsSpringsContract() throws Exception {
    var registry = new HoldfastLockRegistry(client.namespace(prefix));
    for (Object key : new Object[] {null, new Object(), List.of(1), Mode.SHARED}) {
      assertThrows(IllegalArgumentException.class, () -> registry.obtain(key));
    }
    assertEquals(prefix + "7", registry.executeLocked(7, () -> registry.obtain(7L).lease().name()));
    assertThrows(IllegalMonitorStateException.class, () -> registry.renewLock("lock"));

    var lock = registry.obtain("lock");
    assertTrue(lock.tryLock(Duration.ZERO, Duration.ofMinutes(10)));
    assertTrue(lock.lease().remaining().toMinutes() >= 5);
    registry.renewLock("lock", Duration.ofMinutes(60));
    assertTrue(lock.lease().remaining().toMinutes() >= 50);
    registry.renewLock("lock");
    takeAway(lock.lease());
    assertThrows(ConcurrentModificationException.class, lock::unlock);

    assertTrue(lock.tryLock());
    long began = System.nanoTime();
    client.close();
    assertThrows(ConcurrentModificationException.class, lock::unlock);
    rival.acquire(name, LONG).release();
    assertTrue(System.nanoTime() - began >= 990 * Clock.MS, "no lock delay follows");
  }

  private static void inTransaction(Executable work) throws Throwable {
    TransactionSynchronizationManager.setActualTransactionActive(true);
    try {
      work.execute();
    } finally {
      TransactionSynchronizationManager.clear();
    }
  }

  @Test
  void aTransactionRefusesEachAcquire() throws Throwable {
    FencedLock lock = client.lock(name, LONG);
    var registry = new HoldfastLockRegistry(client);
    List<Executable> calls =
        List.of(
            () -> client.acquire(name),
            () -> client.acquireAll(List.of(name), LONG),
            () -> client.tryAcquire(name),
            () -> client.acquireAsync(name, LONG).get(),
            () -> client.withLock(name, LONG, lease -> null),
            () -> client.elect(name, "me", LONG),
            () -> client.lead(name, "me", LONG, term -> null),
            lock::lock,
            lock::lockInterruptibly,
            lock::tryLock,
            () -> lock.tryLock(1, TimeUnit.DAYS),
            () -> registry.executeLocked(name, () -> 0),
            () -> registry.obtain(name).tryLock(PATIENCE, PATIENCE));
    for (Executable call : calls) {
      inTransaction(
          () ->
              assertTrue(assertCode("BAD_REQUEST", call).getMessage().contains("@Transactional")));
    }
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  @Test
  void aTransactionAllowsAReentryTheOptionAndShedLock() throws Throwable {
    FencedLock lock = client.lock(name, LONG);
    LockOptions within = LONG.withinTransaction();
    var job = new LockConfiguration(Instant.now(), prefix + "job", PATIENCE, Duration.ZERO);
    assertTrue(lock.tryLock());
    inTransaction(
        () -> {
          assertTrue(lock.tryLock());
          lock.unlock();
          client.acquire(prefix + "other", within).release();
          new HoldfastLockRegistry(client, within).executeLocked(prefix + "key", () -> 0);
          new HoldfastLockProvider(client).lock(job).orElseThrow().unlock();
        });
    lock.unlock();
  }

  @Test
  void theInitiatorLeadsAgainAfterItsHeartbeatWasRefused() throws Exception {
    var registry = new HoldfastLockRegistry(client, LONG.withLockDelay(Duration.ZERO));
    BlockingQueue<Lease> terms = new LinkedBlockingQueue<>();
    var candidate =
        new DefaultCandidate("me", name) {
          @Override
          public void onGranted(Context context) {
            terms.add(registry.obtain(name).lease());
          }
        };
    var initiator = new LockRegistryLeaderInitiator(registry, candidate);
    initiator.setHeartBeatMillis(20);
    initiator.start();
    keep(initiator::stop);
    Lease first = terms.take();
    lose(first);
    assertTrue(terms.take().token() > first.token());
  }

  @Test
  void anUnlockInAnOutageReturnsBeforeARivalCanLead() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient own = connect(relay.builder().timeout(Duration.ofHours(1)));
    keep(relay::heal);
    var lock = new HoldfastLockRegistry(own, LONG).obtain(name);
    var leader =
        inThread(
            () -> {
              lock.lock();
              try {
                relay.cut();
                lock.lease().hold.deadline = Clock.now() + Clock.SECOND;
              } finally {
                lock.unlock();
              }
              return null;
            });
    until("the unlock to end", leader.result()::isDone);
    relay.heal();
    untilFree();
  }

  @Test
  void aRefusalThatTheInitiatorWouldSwallowIsAWarning() throws Exception {
    Warnings warnings = keep(new Warnings());
    holdfast(NODE, "admin", "disable", name);
    var registry = new HoldfastLockRegistry(client);
    for (int attempt = 0; attempt < 3; attempt++) {
      assertCode("DISABLED", () -> registry.obtain(name).tryLock(Duration.ZERO, PATIENCE));
    }
    client.state.scheduler.callbacks.warn(prefix + "end", null);
    until("the log", () -> warnings.count(prefix + "end") > 0);
    assertEquals(1, warnings.count("DISABLED", name));
  }
}
