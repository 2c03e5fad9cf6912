package holdfast;

/** Sends a session's acknowledgements when its acquires do not get them through. */
final class Acknowledger {
  /** The pause after a failure. */
  private static final long PAUSE = 250 * Clock.MS;

  private final Scheduler scheduler;
  private final Shard shard;
  private final Session session;

  /** True while its one request is under way, and during the pause. */
  private boolean isBusy;

  Acknowledger(Scheduler scheduler, Shard shard, Session session) {
    this.scheduler = scheduler;
    this.shard = shard;
    this.session = session;
  }

  /** Sends {@code acknowledge} if the cluster keeps more results than this that nobody needs. */
  void send(int keptMax) {
    if (isBusy || !session.isOpen() || session.sequences.unacknowledged() <= keptMax) {
      return;
    }
    Call call = new Call(Wire.acknowledge(session.id), Call.Kind.WRITE, this::onReply);
    call.session = session;
    call.sequences = session.sequences;
    call.deadline = Clock.now() + scheduler.timeout;
    isBusy = true;
    shard.send(call);
  }

  private void onReply(Row reply, HoldfastException error) {
    if (error == null) {
      onDone();
    } else if (!shard.isEnded()) {
      scheduler.after(PAUSE, this::onDone);
    }
  }

  private void onDone() {
    isBusy = false;
    session.onWindowChanged();
  }
}
