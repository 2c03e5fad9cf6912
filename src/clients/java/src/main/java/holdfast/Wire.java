package holdfast;

import holdfast.Schema.AcknowledgeRequest;
import holdfast.Schema.AcquireRequest;
import holdfast.Schema.CancelRequest;
import holdfast.Schema.DowngradeRequest;
import holdfast.Schema.GetRequest;
import holdfast.Schema.HelloRequest;
import holdfast.Schema.MembersRequest;
import holdfast.Schema.PingRequest;
import holdfast.Schema.RelayRequest;
import holdfast.Schema.ReleaseRequest;
import holdfast.Schema.RenewRequest;
import holdfast.Schema.SessionAttachRequest;
import holdfast.Schema.SessionCloseRequest;
import holdfast.Schema.SessionLeasesRequest;
import holdfast.Schema.SessionOpenRequest;
import holdfast.Schema.SessionRenewRequest;
import holdfast.Schema.ShardMapRequest;
import holdfast.Schema.UnwatchRequest;
import holdfast.Schema.WatchRequest;
import java.util.List;

/** The operations that this client sends. */
final class Wire {
  /** The version in which a client can follow a name to another shard. */
  private static final int VERSION = 2;

  private static final class Operation {
    final Object[] values;

    Operation(int command, int length) {
      values = new Object[length];
      values[0] = command;
    }

    Operation with(int position, Object value) {
      values[position] = value;
      return this;
    }
  }

  private Wire() {}

  /** 0 and false are left out, which keeps an ordinary request on the nodes' fast path. */
  static Long given(long value) {
    return value == 0 ? null : value;
  }

  static Boolean given(boolean value) {
    return value ? true : null;
  }

  static Object[] hello(String clientName, String token, boolean renews, String replaces) {
    return new Operation(HelloRequest.COMMAND, HelloRequest.LENGTH)
        .with(HelloRequest.VERSION_MAX, VERSION)
        .with(HelloRequest.CLIENT_NAME, clientName)
        .with(HelloRequest.CREDENTIAL, token)
        .with(HelloRequest.RENEWS, given(renews))
        .with(HelloRequest.REPLACES, replaces)
        .values;
  }

  static Object[] ping() {
    return new Operation(PingRequest.COMMAND, PingRequest.LENGTH).values;
  }

  static Object[] members() {
    return new Operation(MembersRequest.COMMAND, MembersRequest.LENGTH).values;
  }

  static Object[] relay() {
    return new Operation(RelayRequest.COMMAND, RelayRequest.LENGTH).values;
  }

  static Object[] attach(byte[] session, byte[] secret) {
    return new Operation(SessionAttachRequest.COMMAND, SessionAttachRequest.LENGTH)
        .with(SessionAttachRequest.SESSION, session)
        .with(SessionAttachRequest.SECRET, secret)
        .values;
  }

  static Object[] get(String name) {
    return new Operation(GetRequest.COMMAND, GetRequest.LENGTH).with(GetRequest.NAME, name).values;
  }

  static Object[] watch(String name, long revision) {
    return new Operation(WatchRequest.COMMAND, WatchRequest.LENGTH)
        .with(WatchRequest.NAME, name)
        .with(WatchRequest.REVISION, given(revision))
        .values;
  }

  static Object[] unwatch(long correlation) {
    return new Operation(UnwatchRequest.COMMAND, UnwatchRequest.LENGTH)
        .with(UnwatchRequest.CORRELATION, correlation)
        .values;
  }

  static Object[] sessionLeases(byte[] session, byte[] secret, long afterToken) {
    return new Operation(SessionLeasesRequest.COMMAND, SessionLeasesRequest.LENGTH)
        .with(SessionLeasesRequest.SESSION, session)
        .with(SessionLeasesRequest.SECRET, secret)
        .with(SessionLeasesRequest.AFTER_TOKEN, given(afterToken))
        .values;
  }

  static Object[] shardMap() {
    return new Operation(ShardMapRequest.COMMAND, ShardMapRequest.LENGTH).values;
  }

  static Object[] openSession(byte[] request, long ttlMs, String metadata) {
    return new Operation(SessionOpenRequest.COMMAND, SessionOpenRequest.LENGTH)
        .with(SessionOpenRequest.REQUEST, request)
        .with(SessionOpenRequest.TTL_MS, given(ttlMs))
        .with(SessionOpenRequest.METADATA, metadata)
        .values;
  }

  static Object[] renewSession(byte[] session, long ttlMs) {
    return new Operation(SessionRenewRequest.COMMAND, SessionRenewRequest.LENGTH)
        .with(SessionRenewRequest.SESSION, session)
        .with(SessionRenewRequest.TTL_MS, given(ttlMs))
        .values;
  }

  /** The acknowledgements are left out, because each attempt adds the current ones. */
  static Object[] acknowledge(byte[] session) {
    return new Operation(AcknowledgeRequest.COMMAND, AcknowledgeRequest.LENGTH)
        .with(AcknowledgeRequest.SESSION, session)
        .values;
  }

  static Object[] closeSession(byte[] session, boolean unfinished) {
    return new Operation(SessionCloseRequest.COMMAND, SessionCloseRequest.LENGTH)
        .with(SessionCloseRequest.SESSION, session)
        .with(SessionCloseRequest.UNFINISHED, given(unfinished))
        .values;
  }

  /** What differs between the requests of one acquire. */
  record Extras(long waitMs, boolean acceptsHoldMax, long checkedEpoch, String within) {}

  static Object[] acquire(
      Object request, byte[] session, List<String> names, LockOptions.Terms terms, Extras extras) {
    return new Operation(AcquireRequest.COMMAND, AcquireRequest.LENGTH)
        .with(AcquireRequest.REQUEST, request)
        .with(AcquireRequest.SESSION, session)
        .with(AcquireRequest.NAME, names.get(0))
        .with(AcquireRequest.TTL_MS, given(terms.ttlMs))
        .with(AcquireRequest.WAIT_MS, extras.waitMs())
        .with(AcquireRequest.MODE, given(terms.mode.number))
        .with(AcquireRequest.PERMITS, given(terms.permits))
        .with(AcquireRequest.CAPACITY, given(terms.capacity))
        .with(AcquireRequest.OWNER, terms.owner)
        .with(AcquireRequest.METADATA, terms.metadata)
        .with(AcquireRequest.LOCK_DELAY_MS, given(terms.lockDelayMs))
        .with(AcquireRequest.HOLD_MS_MAX, given(terms.maxHoldMs))
        .with(AcquireRequest.ACCEPTS_HOLD_MAX, given(extras.acceptsHoldMax()))
        .with(AcquireRequest.HOLD_MS_MIN, given(terms.minHoldMs))
        .with(AcquireRequest.MORE_NAMES, names.size() > 1 ? names.subList(1, names.size()) : null)
        .with(AcquireRequest.CHECKED_EPOCH, given(extras.checkedEpoch()))
        .with(AcquireRequest.WITHIN, extras.within())
        .values;
  }

  static Object[] renew(byte[] lease, long ttlMs, String metadata, long order) {
    return new Operation(RenewRequest.COMMAND, RenewRequest.LENGTH)
        .with(RenewRequest.LEASE, lease)
        .with(RenewRequest.TTL_MS, given(ttlMs))
        .with(RenewRequest.METADATA, metadata)
        .with(RenewRequest.METADATA_ORDER, given(order))
        .values;
  }

  static Object[] release(byte[] lease, boolean unfinished, boolean unused) {
    return new Operation(ReleaseRequest.COMMAND, ReleaseRequest.LENGTH)
        .with(ReleaseRequest.LEASE, lease)
        .with(ReleaseRequest.UNFINISHED, given(unfinished))
        .with(ReleaseRequest.UNUSED, given(unused))
        .values;
  }

  static Object[] downgrade(byte[] request, byte[] lease, long token) {
    return new Operation(DowngradeRequest.COMMAND, DowngradeRequest.LENGTH)
        .with(DowngradeRequest.REQUEST, request)
        .with(DowngradeRequest.LEASE, lease)
        .with(DowngradeRequest.TOKEN, token)
        .values;
  }

  static Object[] cancel(byte[] session, Object target, String name, long checkedEpoch) {
    return new Operation(CancelRequest.COMMAND, CancelRequest.LENGTH)
        .with(CancelRequest.SESSION, session)
        .with(CancelRequest.TARGET, target)
        .with(CancelRequest.LOCK_NAME, name)
        .with(CancelRequest.CHECKED_EPOCH, given(checkedEpoch))
        .values;
  }
}
