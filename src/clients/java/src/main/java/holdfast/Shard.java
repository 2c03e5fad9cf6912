package holdfast;

import holdfast.Schema.ErrorReply;
import holdfast.Schema.NotLeaderReply;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * Takes calls to the leader of one shard, or of a cluster without shards. It sends a call again,
 * with the same request id, until a node decides it or its deadline passes.
 *
 * <p>A full heap can end any step halfway. So a maker that allows one call at a time asks {@link
 * #has}, instead of keeping a flag that a listener must clear.
 */
final class Shard {
  private static final Set<String> LEAVE =
      Set.of("NOT_LEADER", "NO_QUORUM", "SHUTTING_DOWN", "UNAUTHENTICATED");
  private static final Set<String> RETRY =
      Set.of("OVERLOADED", "NO_SPACE", "UNKNOWN_OUTCOME", "DEADLINE_PASSED", "SHARD_MOVING");
  private static final Set<String> PASSING_LIMITS =
      Set.of("rate", "request", "operations", "sequence");
  private static final Set<String> OF_WINDOW = Set.of("sequence", "acknowledged");

  final Scheduler scheduler;
  final Nodes nodes;
  final Search search;
  final Sessions sessions;
  final Router router;
  final OutageLog outages;
  int number;
  String name = "main";

  /** Null until the first leader is found. No call goes to a node with another id. */
  String clusterId;

  /** The revision from which the shard went on after its last restore. */
  long base;

  boolean hasGranted;
  Connection leader;
  private final Dialer dialer;
  private final Set<Call> calls = new LinkedHashSet<>();
  private List<Runnable> awaitingLeader = new ArrayList<>();
  private long wantedUntil;
  private int silences;
  private HoldfastException ended;

  Shard(Scheduler scheduler, Router router, Dialer dialer, Nodes nodes) {
    this.scheduler = scheduler;
    this.router = router;
    this.dialer = dialer;
    this.nodes = nodes;
    search = new Search(scheduler, dialer, this, nodes);
    outages = new OutageLog(scheduler, this);
    sessions = new Sessions(scheduler, this, dialer.clientName);
  }

  void send(Call call) {
    scheduler.assertLocked();
    if (ended != null) {
      call.listener.onEnd(null, ended);
      return;
    }
    calls.add(call);
    dispatch(call);
  }

  /** Whether the call, which may be null, is under way. */
  boolean has(Call call) {
    return calls.contains(call);
  }

  /** Sends an operation that may take the client's timeout. */
  Call ask(Object[] operation, Call.Kind kind, Call.Listener listener) {
    return ask(new Call(operation, kind, listener));
  }

  void ask(Object[] renewal, Call.Reviewer reviewer) {
    ask(new Call(renewal, Call.Kind.WRITE, reviewer));
  }

  private Call ask(Call call) {
    call.deadline = Clock.now() + scheduler.timeout;
    send(call);
    return call;
  }

  /** Makes a linearizable read, which a leader without a majority cannot answer. */
  void ping(long deadline, Call.Listener listener) {
    seek();
    if (router.isChecked || ended != null) {
      Call call = new Call(Wire.shardMap(), Call.Kind.READ, listener);
      call.deadline = deadline;
      send(call);
    } else if (Clock.now() >= deadline || router.refusal != null) {
      listener.onEnd(null, failure(null));
    } else {
      awaitLeader(() -> ping(deadline, listener));
    }
  }

  /** Stops sending a call, without telling its listener. */
  void abandon(Call call) {
    scheduler.assertLocked();
    call.endAttempt(false);
    calls.remove(call);
  }

  /** Runs {@code step} when a leader is found, but no later than at the next tick. */
  void awaitLeader(Runnable step) {
    awaitingLeader.add(step);
    seek();
  }

  void seek() {
    wantedUntil = Clock.now() + Clock.SECOND;
    if (leader == null && ended == null) {
      search.start(null);
    }
  }

  boolean isWanted() {
    return ended == null && (!calls.isEmpty() || Clock.now() < wantedUntil);
  }

  /** Whether it has a leader whose silence is not being probed. */
  boolean isAnswering() {
    return leader != null && !leader.isProbing();
  }

  boolean isEnded() {
    return ended != null;
  }

  void dispatch(Call call) {
    if (call.connection != null && call.connection != leader) {
      call.endAttempt(false); // A full heap has cut the close of its connection short.
    }
    if (call.connection != null || call.isPaused || !calls.contains(call)) {
      return;
    } else if (leader == null) {
      search.start(null);
    } else if (call.session != null && call.session.attachedTo != leader) {
      call.session.attach();
    } else {
      try {
        leader.write(call);
      } catch (RuntimeException | Error halfWritten) {
        leader.link.close(); // Its reader then looks for the leader again.
        throw halfWritten;
      }
    }
  }

  void dispatchAll() {
    List.copyOf(calls).forEach(this::dispatch);
  }

  boolean admits(Link link) {
    return clusterId == null ? router.admitsFirst(link) : clusterId.equals(link.clusterId());
  }

  void onLeader(Link link) {
    scheduler.assertLocked();
    dialer.wasAccepted = true;
    nodes.learnMembers(link.view());
    nodes.onAnswer(link);
    search.stop(link.isRelayed() || nodes.isOutside());
    Connection connection = new Connection(scheduler, this, dialer, link);
    leader = connection;
    clusterId = link.clusterId();
    router.onLeader(this, link);
    outages.onLeader();
    try {
      connection.start();
      link.view().addresses().forEach(member -> dialer.names.learn(member.host()));
    } catch (OutOfMemoryError noThread) {
      leave(connection, noThread.toString(), null);
      return;
    }
    sessions.all().forEach(Session::renewSoon);
    dispatchAll();
    runAwaiting();
  }

  private void runAwaiting() {
    List<Runnable> steps = awaitingLeader;
    awaitingLeader = new ArrayList<>();
    steps.forEach(Runnable::run);
  }

  void onRoundFailed() {
    router.suspect(this);
  }

  void onSilence(Connection connection) {
    silences++;
    nodes.onAsked(connection.address());
    leave(connection, "it has stopped answering", null);
  }

  /** Closes the connection, and looks for the leader again. {@code hint} may be null. */
  void leave(Connection connection, String reason, Address hint) {
    scheduler.assertLocked();
    if (connection != leader) {
      return;
    }
    disconnect(reason);
    search.replace(connection.link);
    if (!sessions.all().isEmpty() || isWanted()) {
      wantedUntil = Clock.now() + Clock.SECOND;
      search.start(hint);
    }
  }

  /** Replaces the present connection with a link on which a leader has answered. */
  void move(Connection connection, String reason, Link link) {
    if (connection != leader) {
      throw new IllegalStateException("a closed connection looks for no other route");
    }
    disconnect(reason);
    router.onLink(link);
    onLeader(link);
  }

  private void disconnect(String reason) {
    Connection connection = leader;
    scheduler.callbacks.debug("leaving " + connection.address() + ": " + reason);
    leader = null;
    for (Call call : connection.close()) {
      call.endAttempt(false);
      if (call.isPinned) {
        end(call, null, HoldfastException.of("NO_QUORUM", reason, false));
      }
    }
  }

  void onReply(Connection connection, Call call, Row reply) {
    scheduler.assertLocked();
    String fault = ReplyCheck.faultOf(call.command(), reply);
    if (fault != null) {
      onUnreadable(call, fault);
      return;
    }
    call.settleAcknowledgements(reply);
    if (reply.code() == Schema.QUEUED || reply.code() == Schema.WATCHING) {
      search.failures = 0;
      call.onPart.accept(reply);
      return;
    }
    call.endAttempt(true);
    call.answeredBy = connection;
    if (call.kind == Call.Kind.LOGIN) {
      call.listener.onEnd(reply, reply.code() == Schema.OK ? null : HoldfastException.of(reply));
    } else if (reply.code() == Schema.OK) {
      search.failures = 0;
      silences = call.hasLostAttempt ? silences : 0;
      end(call, reply, null);
    } else {
      onRefusal(connection, call, HoldfastException.of(reply));
    }
  }

  /** The attempt counts as unanswered. It is not repeated, because the node would replay it. */
  private void onUnreadable(Call call, String fault) {
    call.endAttempt(false);
    calls.remove(call);
    call.listener.onEnd(
        null, new HoldfastException("UNKNOWN_OUTCOME", "UNKNOWN_OUTCOME: " + fault, true));
  }

  private void onRefusal(Connection connection, Call call, HoldfastException error) {
    call.hasLostAttempt |= error.isOutcomeUnknown();
    boolean isPassing =
        error.is("LIMIT")
            ? PASSING_LIMITS.contains(error.field())
            : RETRY.contains(error.code()) && error instanceof UnavailableException;
    if (call.sequences != null && OF_WINDOW.contains(error.field())) {
      isPassing = true;
      call.session.acknowledger.send(0);
    }
    if (LEAVE.contains(error.code())) {
      Address hint =
          Address.parse(error.is("NOT_LEADER") ? error.reply().text(NotLeaderReply.ADDRESS) : "")
              .orElse(null);
      leave(connection, error.getMessage(), hint);
      if (call.isPinned) {
        end(call, null, HoldfastException.of("NO_QUORUM", error.getMessage(), false));
      }
    } else if (error.is("SHARD_MOVING") && call.handlesMoves && !call.hasLostAttempt) {
      end(call, null, error);
    } else if (isPassing && !call.isPinned) {
      call.lastRefusal = error;
      long delay =
          error.reply().number(ErrorReply.RETRY_AFTER_MS) * Clock.MS
              + Clock.backoff(call.refusals++);
      scheduler.after(
          delay,
          () -> {
            call.isPaused = false;
            dispatch(call);
          });
      call.isPaused = true;
    } else if (error.is("FORBIDDEN") && call.session != null && !call.hasAttachedAgain) {
      // A node forgets its attachments when it installs a snapshot.
      call.hasAttachedAgain = true;
      call.session.attachedTo = null;
      dispatch(call);
    } else {
      end(call, null, error);
    }
  }

  private void end(Call call, Row reply, HoldfastException error) {
    call.endAttempt(false);
    if (calls.remove(call)) {
      call.listener.onEnd(reply, error);
    }
  }

  /** Why a call, which may be null if none was made yet, has had no result. */
  HoldfastException failure(Call call) {
    boolean isInDoubt = call != null && call.mayHaveEffect();
    HoldfastException last = call == null ? null : call.lastRefusal;
    if (router.refusal != null) {
      return router.refusal;
    } else if (leader == null) {
      return search.failure(isInDoubt, router.isReplaced(Clock.now()));
    } else if (last != null && !isInDoubt) {
      return last;
    }
    String why = last == null ? "" : "; its last answer was " + last.getMessage();
    String message = leader.address() + " did not decide the request in time" + why;
    return HoldfastException.of(isInDoubt ? "UNKNOWN_OUTCOME" : "NO_QUORUM", message, isInDoubt);
  }

  /**
   * Why a call that has made no progress since that time must not wait any longer, or else null.
   * Each call searches for a timeout of its own, because the client's cluster may have come back.
   */
  HoldfastException finalFailure(Call call, long since, long now) {
    if (leader != null || router.refusal != null) {
      return router.refusal;
    } else if (now - since >= scheduler.timeout && router.isReplaced(now)) {
      return search.failure(call != null && call.mayHaveEffect(), true);
    }
    return search.isHopeless(now) ? failure(call) : null;
  }

  void failCallsOf(Session session, HoldfastException error) {
    calls.stream().filter(c -> c.session == session).toList().forEach(c -> end(c, null, error));
  }

  /**
   * How long a node without terms may leave a request unanswered, and then a ping. Each connection
   * that fell silent doubles it, in case the link is only slow.
   */
  long patience() {
    long patience = Math.max(200 * Clock.MS, Math.min(Clock.SECOND, sessions.interval() / 4));
    return patience << Math.min(silences, 3);
  }

  /** Half of the time in which a renewal or a call must be answered. */
  long timeToSpare() {
    return Math.min(sessions.interval(), scheduler.timeout / 2);
  }

  void tick(long now) {
    sessions.tick(now);
    if (leader != null) {
      leader.checkSilence(patience());
    }
    search.revive(now);
    boolean isHopeless = leader == null && search.isHopeless(now);
    calls.stream()
        .filter(call -> now >= call.deadline || (isHopeless && call.deadline < Clock.NEVER))
        .toList()
        .forEach(call -> end(call, null, failure(call)));
    runAwaiting();
  }

  /** Fails all calls, now and later. Leases are lost at their safe deadlines. */
  void end(HoldfastException error) {
    ended = error;
    search.stop(false);
    if (leader != null) {
      leader.close().forEach(call -> call.endAttempt(false));
      leader = null;
    }
    List.copyOf(calls).forEach(call -> end(call, null, error));
    runAwaiting();
  }
}
