package holdfast;

import holdfast.Schema.WrongShardReply;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongFunction;

/** Takes the requests about one name from shard to shard. */
final class Route {
  /** The detour of a free-form id takes up to three hops. */
  private static final int HOPS_WITHOUT_PAUSE = 3;

  private final Scheduler scheduler;
  private final Router router;
  private final String name;
  private int hops;
  private Integer wanted;

  /** The shard that was chosen last. */
  Shard shard;

  long checkedEpoch;

  Route(Scheduler scheduler, Router router, String name) {
    this.scheduler = scheduler;
    this.router = router;
    this.name = name;
    shard = router.home();
  }

  /**
   * Chooses the shard for the next request. A request that was sent is tied to its shard, so with
   * shards this first waits for a leader, and may choose again meanwhile. It also waits for the
   * checks of a client that connects in the background.
   */
  void choose(BooleanSupplier isOver, Consumer<Shard> step) {
    if (isOver.getAsBoolean()) {
      return;
    }
    Shard named = wanted == null ? null : router.numbered(wanted);
    shard = named == null ? router.ownerOf(name) : named;
    if (shard.isEnded() || (router.isChecked && (shard.isAnswering() || !router.isSharded()))) {
      step.accept(shard);
    } else {
      shard.awaitLeader(() -> choose(isOver, step));
    }
  }

  /** Runs {@code again} when the request may follow a WRONG_SHARD. */
  void follow(HoldfastException redirect, Runnable again) {
    Row reply = redirect.reply();
    wanted = (int) reply.number(WrongShardReply.SHARD);
    checkedEpoch = reply.number(WrongShardReply.CHECKED_EPOCH);
    router.note(name, (int) reply.number(WrongShardReply.OWNER_SHARD));
    if (router.numbered(wanted) == null) {
      router.load(shard, (map, error) -> proceed(again));
    } else {
      proceed(again);
    }
  }

  private void proceed(Runnable again) {
    if (++hops <= HOPS_WITHOUT_PAUSE) {
      again.run();
    } else {
      scheduler.after(Clock.backoff(hops / HOPS_WITHOUT_PAUSE), again);
    }
  }

  /** Sends the operation, which is made from {@code checked_epoch}, until a shard decides it. */
  void call(
      LongFunction<Object[]> operation, Call.Kind kind, long deadline, Call.Listener listener) {
    BooleanSupplier isOver =
        () -> {
          boolean isLate = Clock.now() >= deadline || router.refusal != null;
          if (isLate) {
            listener.onEnd(null, shard.failure(null));
          }
          return isLate;
        };
    Call.Listener onEnd =
        (reply, error) -> {
          if (error != null && error.is("WRONG_SHARD")) {
            follow(error, () -> call(operation, kind, deadline, listener));
          } else {
            listener.onEnd(reply, error);
          }
        };
    choose(
        isOver,
        to -> {
          Call call = new Call(operation.apply(checkedEpoch), kind, onEnd);
          call.deadline = deadline;
          to.send(call);
        });
  }
}
