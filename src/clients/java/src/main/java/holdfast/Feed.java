package holdfast;

import holdfast.Schema.WatchReply;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;

/** Follows one lock across connections, and keeps its events or its leaders for a {@link Watch}. */
final class Feed {
  /** A feed with so many unread items leaves the node, and resumes when they have been read. */
  private static final int UNREAD_MAX = 4_096;

  final Scheduler scheduler;
  final Signal changed;
  final Deque<Object> items = new ArrayDeque<>();

  /** Why no more items come. */
  HoldfastException error;

  private final ClientState state;
  private final String name;
  private final String relativeName;
  private final boolean isElection;
  private final long startBy;

  /** Null once the first part has fixed the starting point. */
  private Call.Listener onStart;

  private Route route;

  /** Revisions count within this shard. Null before the first part. */
  private Shard shard;

  private long next;
  private Call call;
  private int failures;
  private boolean isPaused;
  private boolean isReading;
  private boolean isOutdated;
  private long leaderToken = -1;

  /** Why the watch, or an observer's read, failed last. Each is null again after a success. */
  private HoldfastException watchFailure;

  private HoldfastException readFailure;
  private long stalledSince = Clock.NEVER;

  /** {@code revision} is the first one, or 0 for the next. */
  Feed(ClientState state, String name, String relativeName, long revision, boolean isElection) {
    this.state = state;
    this.name = name;
    this.relativeName = relativeName;
    this.isElection = isElection;
    scheduler = state.scheduler;
    changed = new Signal(scheduler);
    next = revision;
    startBy = Clock.now() + scheduler.timeout;
  }

  void start(Call.Listener listener) {
    onStart = listener;
    route = new Route(scheduler, state.router, name);
    state.feeds.add(this);
    if (state.isClosing()) {
      end(HoldfastException.closed());
    }
    open();
  }

  private void open() {
    if (onStart == null && !isElection) {
      send(shard);
    } else {
      route.choose(this::isOver, this::send);
    }
  }

  private boolean isOver() {
    if (onStart != null && (Clock.now() >= startBy || state.router.refusal != null)) {
      end(route.shard.failure(null));
    }
    return error != null;
  }

  private void send(Shard to) {
    if (error != null) {
      return;
    }
    Call own = new Call(Wire.watch(name, isElection ? 0 : next), Call.Kind.READ, this::onEnd);
    own.isPinned = true;
    own.deadline = onStart != null ? startBy : Clock.NEVER / 2;
    own.onPart = this::onPart;
    call = own;
    shard = to;
    isOutdated = true;
    to.send(own);
  }

  private void onPart(Row part) {
    call.deadline = Clock.NEVER / 2;
    failures = 0;
    watchFailure = null;
    if (onStart != null) {
      onStart.onEnd(part, null);
      onStart = null;
    }
    next = Math.max(next, part.number(WatchReply.REVISION) + 1);
    for (Row row : part.row(WatchReply.EVENTS).rows()) {
      Event event = Event.of(relativeName, row);
      isOutdated |= event.token() != 0;
      if (!isElection) {
        add(event);
      }
    }
    if (isElection) {
      readLeader();
    } else if (items.size() >= UNREAD_MAX) {
      isPaused = true;
      leaveNode();
    }
  }

  /** An event has no value, so an observer reads the lock after each change of its holder. */
  private void readLeader() {
    if (isReading || !isOutdated || error != null) {
      return;
    }
    isReading = true;
    isOutdated = false;
    new Route(scheduler, state.router, name)
        .call(
            epoch -> Wire.get(name),
            Call.Kind.READ,
            Clock.now() + scheduler.timeout,
            this::onLeader);
  }

  private void onLeader(Row reply, HoldfastException failure) {
    isReading = false;
    readFailure = failure;
    if (failure instanceof UnavailableException) {
      isOutdated = true;
      scheduler.after(Clock.backoff(failures++), this::readLeader);
    } else if (failure != null) {
      end(failure);
    } else if (error == null) {
      Optional<Leader> leader =
          LockState.of(name, reply).holders().stream()
              .findFirst()
              .map(holder -> new Leader(holder.token(), holder.metadata()));
      long token = leader.map(Leader::token).orElse(0L);
      if (token != leaderToken) {
        leaderToken = token;
        if (items.size() >= UNREAD_MAX) {
          items.poll();
        }
        add(leader);
      }
      readLeader();
    }
  }

  private void add(Object item) {
    scheduler.assertLocked();
    items.add(item);
    changed.wakeAll();
  }

  /** Returns null if there is none. */
  Object take() {
    scheduler.assertLocked();
    Object item = items.poll();
    if (isPaused && items.isEmpty()) {
      isPaused = false;
      open();
    }
    return item;
  }

  private void onEnd(Row reply, HoldfastException ended) {
    call = null;
    HoldfastException failure =
        ended != null ? ended : HoldfastException.of("NO_QUORUM", "the node ended it", false);
    watchFailure = failure;
    boolean isFree = isElection || onStart != null;
    if (failure.is("WRONG_SHARD") && isFree) {
      route.follow(failure, this::open);
    } else if (failure.is("WRONG_SHARD") || (!isFree && shard.isEnded())) {
      end(HoldfastException.of("COMPACTED", "the lock has left its shard", false));
    } else if (failure instanceof UnavailableException
        ? onStart == null || Clock.now() < startBy
        : isElection && failure.is("COMPACTED")) {
      scheduler.after(Clock.backoff(failures++), this::open);
    } else {
      end(failure);
    }
  }

  void tick(long now) {
    HoldfastException last = watchFailure != null ? watchFailure : readFailure;
    Shard at = route.shard;
    if (isPaused || (last == null && at.leader != null)) {
      stalledSince = Clock.NEVER;
      return;
    }
    stalledSince = Math.min(stalledSince, Clock.now());
    HoldfastException failure = at.finalFailure(null, stalledSince, now);
    if (failure != null && !(failure instanceof UnavailableException)) {
      end(failure);
    } else {
      at.outages.onStalled(stalledSince, now, () -> at.leader == null ? at.failure(null) : last);
    }
  }

  private void leaveNode() {
    if (call != null) {
      if (call.connection != null) {
        call.connection.tell(Wire.unwatch(call.correlation));
      }
      shard.abandon(call);
      call = null;
    }
  }

  void end(HoldfastException reason) {
    scheduler.assertLocked();
    if (error == null) {
      error = reason;
      leaveNode();
      state.feeds.remove(this);
      changed.wakeAll();
      if (onStart != null) {
        onStart.onEnd(null, reason);
        onStart = null;
      }
    }
  }
}
