package holdfast;

import holdfast.Schema.CancelReply;

/**
 * One request id of an acquire in a session.
 *
 * <p>Invariant: its sequence is settled only when the cluster can no longer grant it unseen. So a
 * request that may have had an effect is cancelled first, and a grant that won is released.
 */
final class Attempt {
  final Session session;
  final long sequence;
  Call call;
  boolean isQueued;

  private final ClientState state;
  private final Shard shard;

  /** The session has let the acquire enter. */
  Attempt(ClientState state, Shard shard, Session session) {
    this.state = state;
    this.shard = shard;
    this.session = session;
    sequence = session.sequences.take();
  }

  void onQueued() {
    isQueued = true;
    session.sequences.queued(sequence);
    session.onWindowChanged();
  }

  /** {@code isDecided} says that the cluster has answered with the result that it has stored. */
  void end(boolean isDecided) {
    boolean isInDoubt = !isDecided && (isQueued || call.mayHaveEffect());
    shard.abandon(call);
    if (isInDoubt && session.isOpen()) {
      state.beginChore(session);
      cancel();
    } else {
      settle();
    }
  }

  private void settle() {
    session.sequences.settle(sequence);
    session.onWindowChanged();
  }

  private void cancel() {
    Call cancel =
        new Call(Wire.cancel(session.id, sequence, null, 0), Call.Kind.WRITE, this::onCancelled);
    cancel.session = session;
    shard.send(cancel);
  }

  private void onCancelled(Row reply, HoldfastException error) {
    if (error != null && error.is("SESSION_EXPIRED")) {
      session.end("its session has ended");
    } else if (error != null && session.isOpen() && !shard.isEnded()) {
      state.scheduler.after(Clock.SECOND, this::cancel);
      return;
    } else if (error == null && reply.has(CancelReply.LEASE)) {
      Release.send(
          state, shard, session, reply.bytes(CancelReply.LEASE), Release.Kind.UNUSED, (r, e) -> {});
    }
    settle();
    state.endChore(session);
  }
}
