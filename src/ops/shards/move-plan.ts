/** Works out which shard gives how many slots to which, and checks that the move is meant. */
import { textBytes } from '../../collections/byte-text.js';
import { NAME_BYTES_MAX } from '../../limits.js';
import { HASH_SLOTS } from '../../schema/shards/hash-slot.js';
import { type Layout, PREFIXES_MAX } from '../../schema/shards/layout.js';
import { summaryOf, tableOf } from '../../schema/shards/table.js';
import { shownPrefix, tablePrefixOf } from '../../wire/client/shard-map.js';
import { isPrintable } from '../../wire/msgpack/utf8.js';
import { OptionError } from '../terminal/option-error.js';

export interface Transfer {
  readonly from: number;
  readonly to: number;
  readonly slots: number;
}

export function slotsIn(transfers: readonly Transfer[]): number {
  return transfers.reduce((sum, { slots }) => sum + slots, 0);
}

/** Plans the fewest slots that give `targets` equal shares, but moves at most `slotsMax`. */
export function transfersOf(
  { tables }: Layout,
  prefix: string,
  targets: readonly number[],
  slotsMax: number,
): Transfer[] {
  const surplus = new Map(summaryOf([tableOf(tables, textBytes(prefix))]).slots);
  for (const [at, target] of [...targets].sort((a, b) => a - b).entries()) {
    const share = Math.floor((HASH_SLOTS + targets.length - 1 - at) / targets.length);
    surplus.set(target, (surplus.get(target) ?? 0) - share);
  }
  const transfers: Transfer[] = [];
  for (const from of surplus.keys()) {
    for (const to of targets) {
      const [has, lacks] = [surplus.get(from) as number, -(surplus.get(to) as number)];
      const slots = Math.min(has, lacks, slotsMax - slotsIn(transfers));
      if (slots <= 0) continue;
      transfers.push({ from, to, slots });
      surplus.set(from, has - slots).set(to, slots - lacks);
    }
  }
  return transfers;
}

/**
 * Returns the same text for prefixes that differ in case, outer slashes or the order of letters.
 */
function skeletonOf(prefix: string): string {
  const bare = prefix.toLowerCase().replace(/^\/+|\/+$/g, '');
  return bare.replace(/[a-z]+/g, (word) => [...word].sort().join(''));
}

function doubtAbout(text: string, { tables }: Layout, slots: number): string | null {
  if (/[*?]/.test(text)) return 'has a wildcard, but a prefix is matched as it is written';
  if (/^[\s'"]|[\s'"]$/.test(text)) return 'begins or ends with a space or a quote';
  const near = tables.map(shownPrefix).find((each) => skeletonOf(each) === skeletonOf(text));
  if (near !== undefined) return `is not in the layout, but '${near}' is`;
  return slots === 0 ? 'is not in the layout, and its names are there already' : null;
}

/** A prefix can never be removed, so one that looks like a typing mistake needs `isMeant`. */
export function checkNewPrefix(text: string, view: Layout, slots: number, isMeant: boolean): void {
  const bytes = textBytes(tablePrefixOf(text));
  if (bytes.length > NAME_BYTES_MAX || !isPrintable(bytes, 0, bytes.length)) {
    throw new OptionError(
      'PREFIX',
      `give at most ${NAME_BYTES_MAX} bytes without control characters`,
    );
  }
  if (view.tables.length >= PREFIXES_MAX) {
    throw new OptionError('PREFIX', `the layout has ${PREFIXES_MAX} prefixes, and takes no more`);
  }
  const doubt = isMeant ? null : doubtAbout(text, view, slots);
  if (doubt === null) return;
  throw new OptionError('PREFIX', `'${text}' ${doubt}; add --new-prefix if you mean it`);
}
