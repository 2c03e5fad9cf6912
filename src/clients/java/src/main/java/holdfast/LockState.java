package holdfast;

import holdfast.Schema.GetReply;
import holdfast.Schema.HolderRow;
import holdfast.Schema.LockRow;
import java.time.Duration;
import java.util.List;

/**
 * A lock at one moment.
 *
 * @param name its name, relative to the namespace
 * @param holders the oldest 100 holders, oldest first; empty if nobody holds it
 * @param waiters the length of its queue
 * @param revision the last revision that this state includes; watch from the next one
 */
public record LockState(String name, List<Holder> holders, int waiters, long revision) {
  /**
   * One holder of a lock.
   *
   * @param token the fencing token of its lease
   * @param mode how it holds the lock
   * @param metadata the text that it has given, or empty
   * @param expiresIn when its lease ends unless it is renewed
   */
  public record Holder(long token, Mode mode, String metadata, Duration expiresIn) {}

  static LockState of(String name, Row reply) {
    Row lock = reply.row(GetReply.LOCK);
    List<Row> rows = lock.more().row("holders").rows();
    if (rows.isEmpty() && lock.has(LockRow.HOLDER)) {
      rows = List.of(lock.row(LockRow.HOLDER));
    }
    List<Holder> holders = rows.stream().map(row -> holderOf(row, reply.clusterTime())).toList();
    return new LockState(
        name, holders, (int) lock.number(LockRow.WAITERS), reply.number(GetReply.REVISION));
  }

  private static Holder holderOf(Row row, long clusterTime) {
    Mode mode =
        switch (row.more().text("mode")) {
          case "shared" -> Mode.SHARED;
          case "semaphore" -> Mode.SEMAPHORE;
          default -> Mode.EXCLUSIVE;
        };
    Duration left = Duration.ofMillis(Math.max(0, row.number(HolderRow.EXPIRES_AT) - clusterTime));
    return new Holder(
        row.number(HolderRow.FENCING_TOKEN), mode, row.text(HolderRow.METADATA), left);
  }
}
