/** The rules of a merge as the reference states them, by comparing every pair of writes. */
import {
  type FactValue,
  fingerprintOf,
  isNarrowing,
  isSameValue,
  parentsOf,
  type Write,
} from '../../../src/core/locks/sync/facts.js';
import { includes, type SharedChange } from '../../../src/core/locks/sync/journal.js';

interface Written {
  readonly change: SharedChange;
  readonly write: Write;
  /** It includes the write itself. */
  copies: Written[];
  counts: boolean;
}

const saw = (one: Written, other: Written) => includes(one.change.seen, other.change);
const knew = (one: Written, other: Written) => other.copies.some((copy) => saw(one, copy));

function isSameRequest(one: Written, other: Written): boolean {
  const areConcurrent = !saw(one, other) && !saw(other, one);
  return one === other || (areConcurrent && one.change.request === other.change.request);
}

function areCopies(one: Written, other: Written): boolean {
  const isSame = one.write[0] === other.write[0] && isSameValue(one.write[1], other.write[1]);
  return isSame && isSameRequest(one, other);
}

type EndTest = (one: Written, value: FactValue) => boolean;

function resultOf(writes: Written[], isEnded: EndTest = () => false): FactValue {
  const counting = writes.filter(({ counts }) => counts);
  const heads = counting.filter((old) => !counting.some((each) => each !== old && saw(each, old)));
  const newest = heads.filter(
    (old) => !heads.some((each) => !old.copies.includes(each) && knew(each, old)),
  );
  const first = writes[0]!;
  if (heads.length === 0) return isEnded(first, first.write[2]) ? null : first.write[2];
  const left = (newest.length > 0 ? newest : heads).filter((one) => !isEnded(one, one.write[1]));
  const winner = left.findLast(({ write }) => isNarrowing(write)) ?? left.at(-1);
  return winner === undefined ? null : winner.write[1];
}

function holds(all: Written[], one: Written, key: string, fingerprint?: string): boolean {
  const isRight = (value: FactValue) =>
    value !== null && (fingerprint ?? fingerprintOf(value)) === fingerprintOf(value);
  const writes = all.filter(({ write }) => write[0] === key);
  const isRival = (other: Written) =>
    !isRight(other.write[1]) &&
    !knew(one, other) &&
    !all.some((copy) => isSameRequest(copy, other) && knew(copy, one));
  const seen = writes.filter(
    (other) => saw(one, other) && (fingerprint === undefined || other.change !== one.change),
  );
  return !writes.some(isRival) && (seen.length === 0 || isRight(resultOf(seen)));
}

/** True if a parent of the value is gone for whoever has seen the write and a removal beside it. */
function isEnded(all: Written[], one: Written, value: FactValue): boolean {
  return parentsOf([one.write[0], value, null]).some((key) => {
    const writes = all.filter(({ write }) => write[0] === key);
    const removals = writes.filter((each) => each.write[1] === null && !saw(one, each));
    return removals.some(
      (removal) => resultOf(writes.filter((each) => saw(one, each) || saw(removal, each))) === null,
    );
  });
}

export function naiveMerge(ordered: readonly SharedChange[]): Map<string, FactValue> {
  const all = ordered.flatMap((change) =>
    change.writes.map((write): Written => ({ change, write, copies: [], counts: true })),
  );
  for (const one of all) one.copies = all.filter((each) => areCopies(one, each));
  for (const one of all.filter(({ write }) => !isNarrowing(write))) {
    one.counts =
      Object.entries(one.change.authority).every((need) => holds(all, one, ...need)) &&
      parentsOf(one.write).every((key) => holds(all, one, key));
  }
  const keys = [...new Set(all.map(({ write }) => write[0]))];
  const valueOfFact = (key: string): FactValue =>
    resultOf(
      all.filter(({ write }) => write[0] === key),
      (one, value) => isEnded(all, one, value),
    );
  return new Map(keys.map((key) => [key, valueOfFact(key)]));
}
