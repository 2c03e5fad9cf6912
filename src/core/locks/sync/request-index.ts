/** Finds requests in the records of the exchange. It is derived from them, and never stored. */
import type { SharedChange } from './journal.js';
import type { JournalRecord, RequestPage } from './records.js';

export class RequestIndex {
  private readonly changes = new Map<string, readonly SharedChange[]>();
  private readonly ends = new Map<string, number>();

  /** The changes in the journal that have this `request`, in no particular order. */
  changesOf(request: string): readonly SharedChange[] {
    return this.changes.get(request) ?? [];
  }

  /** The cluster time until which a page remembers this digest. It is in the past if none does. */
  rememberedUntil(digest: string): number {
    return this.ends.get(digest) ?? 0;
  }

  replaceChange(old: JournalRecord | undefined, now: JournalRecord | undefined): void {
    const { request } = (now ?? (old as JournalRecord)).change;
    const changes = this.changesOf(request).filter((change) => change !== old?.change);
    if (now !== undefined) changes.push(now.change);
    if (changes.length > 0) this.changes.set(request, changes);
    else this.changes.delete(request);
  }

  /** A digest can be in several pages, each time with a later end. */
  replacePage(old: RequestPage | undefined, now: RequestPage | undefined): void {
    for (const [digest, until] of old?.requests ?? []) {
      if (this.ends.get(digest) === until) this.ends.delete(digest);
    }
    for (const [digest, until] of now?.requests ?? []) {
      if (until > this.rememberedUntil(digest)) this.ends.set(digest, until);
    }
  }
}
