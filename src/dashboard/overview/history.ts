/**
 * Collects the points of the charts. Nodes keep only counters, so the page samples them, and keeps
 * its samples through a reload.
 */
import { useEffect, useState } from 'preact/hooks';
import { read } from '../node.js';
import { pollRepeatedly } from '../poll.js';
import { keyOf, readEach, type Scope } from '../shards/scope.js';
import { store, stored } from '../storage.js';
import { currentToken } from '../token.js';
import { type Sample, sampleOfShards, type Traffic } from './samples.js';

export interface Samples {
  readonly samples: readonly Sample[];
  /** The shards that the last sample lacks. */
  readonly missing: readonly string[];
}

const KEPT_S = 15 * 60;
/** A rate needs two answers, and a node repeats its answer for 500 ms. */
const FIRST_PAUSE_MS = 600;
/** No line is drawn across a longer time in which the page was closed. */
const GAP_S = 10;

/** The stored samples by what they cover: a shard's name, or `*` for all. */
function readStored(): Record<string, Sample[]> {
  const sinceS = Date.now() / 1_000 - KEPT_S;
  try {
    const all = Object.entries<Sample[]>(JSON.parse(stored('samples')));
    return Object.fromEntries(
      all.map(([covers, samples]) => [covers, samples.filter(({ atS }) => atS > sinceS)]),
    );
  } catch {
    return {};
  }
}

/** Appends a sample of the time since `fromS`. A line that begins with it begins at `fromS`. */
function withSample(samples: readonly Sample[], sample: Sample, fromS: number): Sample[] {
  const kept = samples.filter(({ atS }) => atS > sample.atS - KEPT_S && atS <= fromS);
  const lastS = kept.at(-1)?.atS;
  if (lastS !== undefined && fromS - lastS < GAP_S) return [...kept, sample];
  const gap = lastS === undefined ? [] : [{ atS: lastS + 1 }];
  return [...kept, ...gap, { ...sample, atS: fromS }, sample];
}

/** The samples of the last minutes in which this tab was open. A failed request leaves a gap. */
export function useSamples(isAllowed: boolean, scope: Scope): Samples {
  const covers = scope.isAll ? '*' : scope.shard;
  const [known, setKnown] = useState<Samples>(() => {
    return { samples: (isAllowed && readStored()[covers]) || [], missing: [] };
  });
  useEffect(() => {
    if (!isAllowed) return undefined;
    const token = currentToken();
    let { samples } = known;
    let before: { traffic: Map<string, Traffic>; atMs: number } | null = null;
    const take = async (isWanted: () => boolean): Promise<void> => {
      const ask = (shard: string) => read<Traffic>('v1/cluster/traffic', { shard });
      const { parts = [], missing = [] } = (await readEach(scope, ask).catch(() => null)) ?? {};
      if (!isWanted() || token !== currentToken()) return;
      const [then, atMs] = [before, Date.now()];
      before = { traffic: new Map(parts.map(({ shard, value }) => [shard, value])), atMs };
      if (then === null) return;
      const spans = parts.flatMap(({ shard, value: after }) => {
        const first = then.traffic.get(shard);
        return first === undefined ? [] : [[first, after] as const];
      });
      const atS = atMs / 1_000;
      const isWhole = spans.length > 0 && spans.length === parts.length;
      const sample = isWhole ? sampleOfShards(spans, atMs - then.atMs, atS) : { atS };
      samples = withSample(samples, sample, then.atMs / 1_000);
      store('samples', JSON.stringify({ ...readStored(), [covers]: samples }));
      setKnown({ samples, missing: missing.map(({ shard }) => shard) });
    };
    return pollRepeatedly(async (isWanted) => {
      if (before === null) {
        await take(isWanted);
        await new Promise((resolve) => setTimeout(resolve, FIRST_PAUSE_MS));
      }
      if (isWanted()) await take(isWanted);
    });
  }, [isAllowed, keyOf(scope)]);
  return known;
}
