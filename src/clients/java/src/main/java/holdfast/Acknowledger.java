package holdfast;

/** Sends a session's acknowledgements when its acquires do not get them through. */
final class Acknowledger {
  /** The pause after a failure. */
  private static final long PAUSE = 250 * Clock.MS;

  private final Scheduler scheduler;
  private final Shard shard;
  private final Session session;

  private Call call;
  private long pausedUntil;

  Acknowledger(Scheduler scheduler, Shard shard, Session session) {
    this.scheduler = scheduler;
    this.shard = shard;
    this.session = session;
  }

  /** Sends {@code acknowledge} if the cluster keeps more results than this that nobody needs. */
  void send(int keptMax) {
    boolean isBusy = shard.has(call) || Clock.now() < pausedUntil;
    if (isBusy || !session.isOpen() || session.sequences.unacknowledged() <= keptMax) {
      return;
    }
    call = new Call(Wire.acknowledge(session.id), Call.Kind.WRITE, this::onReply);
    call.session = session;
    call.sequences = session.sequences;
    call.deadline = Clock.now() + scheduler.timeout;
    shard.send(call);
  }

  private void onReply(Row reply, HoldfastException error) {
    if (error == null) {
      session.onWindowChanged();
    } else if (!shard.isEnded()) {
      pausedUntil = Clock.now() + PAUSE;
      scheduler.after(PAUSE, session::onWindowChanged);
    }
  }
}
