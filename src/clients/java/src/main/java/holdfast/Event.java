package holdfast;

import holdfast.Schema.EventRow;

/**
 * One change of a lock.
 *
 * @param type what has happened, such as "granted", "ended", "queued" or "left"
 * @param revision the position of the event; a watch can resume from the next one
 * @param name the name of the lock, relative to the namespace
 * @param token the fencing token concerned, or 0
 * @param cause how a lease ended, or the error code of a waiter that left; otherwise empty
 */
public record Event(String type, long revision, String name, long token, String cause) {
  static Event of(String name, Row row) {
    String type = Schema.eventType((int) row.number(EventRow.KIND));
    int number = (int) row.number(EventRow.CAUSE_NUMBER);
    String cause =
        switch (type) {
          case "ended", "share_ended", "delay_ended" -> Schema.leaseEnd(number);
          default -> Schema.errorName(number);
        };
    return new Event(
        type, row.number(EventRow.REVISION), name, row.number(EventRow.FENCING_TOKEN), cause);
  }
}
