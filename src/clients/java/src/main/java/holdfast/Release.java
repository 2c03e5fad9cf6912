package holdfast;

/**
 * Frees a lease in the cluster. Its session would keep it for ever, so a release that gets no
 * answer in time goes on in the background.
 */
final class Release {
  enum Kind {
    FINISHED,
    /** The work may still be under way, so the lock delay follows. */
    UNFINISHED,
    /** No work was started, so the minimum hold does not apply. */
    UNUSED
  }

  private Release() {}

  static Object[] operationOf(byte[] lease, Kind kind) {
    return Wire.release(lease, kind == Kind.UNFINISHED, kind == Kind.UNUSED);
  }

  /** {@code session} may be null. */
  static void send(
      ClientState state,
      Shard shard,
      Session session,
      byte[] lease,
      Kind kind,
      Call.Listener listener) {
    Object[] operation = operationOf(lease, kind);
    state.beginChore(session);
    shard.ask(
        operation,
        Call.Kind.WRITE,
        (reply, error) -> {
          listener.onEnd(reply, error);
          settle(state, shard, session, operation, error);
        });
  }

  private static void settle(
      ClientState state,
      Shard shard,
      Session session,
      Object[] operation,
      HoldfastException error) {
    boolean isKept = session != null && session.isOpen();
    if (error == null
        || error.is("STALE_LEASE")
        || shard.isEnded()
        || !(isKept || error instanceof UnavailableException)) {
      state.endChore(session);
      return;
    }
    Call.Listener again = (reply, next) -> settle(state, shard, session, operation, next);
    long pause = error instanceof UnavailableException ? 0 : Clock.SECOND;
    state.scheduler.after(pause, () -> shard.send(new Call(operation, Call.Kind.WRITE, again)));
  }
}
