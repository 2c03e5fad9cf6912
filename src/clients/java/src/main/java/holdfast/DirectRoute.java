package holdfast;

import java.util.concurrent.ThreadLocalRandom;

/** While a connection is relayed, dials the leader now and then, and moves when it answers. */
final class DirectRoute {
  private static final long PAUSE_MAX = 8 * Clock.SECOND;
  private static final long IDLE_CHECK_INTERVAL = 20 * Clock.MS;
  private static final int IDLE_CHECKS_MAX = 10;

  private final Shard shard;
  private final Connection relayed;
  private final Dials dials;

  DirectRoute(Shard shard, Connection relayed, Dials dials) {
    this.shard = shard;
    this.relayed = relayed;
    this.dials = dials;
  }

  void start() {
    dialAfter(Clock.SECOND);
  }

  void stop() {
    dials.close();
  }

  private void dialAfter(long pause) {
    dials.after(
        pause - ThreadLocalRandom.current().nextLong(pause / 4),
        () -> {
          for (Address address : shard.nodes.routesToLeader(relayed.link.view())) {
            shard.nodes.onAsked(address);
            dials.dial(address, this::onLink, fault -> {});
          }
          dialAfter(Math.min(2 * pause, PAUSE_MAX));
        });
  }

  private void onLink(Link link) {
    if (shard.admits(link)) {
      shard.nodes.onAnswer(link);
      if (link.isLeader() && link.view().term() >= relayed.link.view().term()) {
        moveWhenIdle(link, IDLE_CHECKS_MAX);
        return;
      }
    }
    link.close();
  }

  /** A move repeats every unanswered request, so it waits briefly for a moment without one. */
  private void moveWhenIdle(Link link, int checksLeft) {
    if (relayed.isAnswerDue() && checksLeft > 0) {
      dials.after(IDLE_CHECK_INTERVAL, () -> moveWhenIdle(link, checksLeft - 1));
    } else {
      shard.move(relayed, "the leader answers directly", dials.keep(link));
    }
  }
}
