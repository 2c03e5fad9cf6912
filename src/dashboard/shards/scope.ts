/**
 * Which shards the page shows. Every panel covers all shards or names the one that it covers, and
 * a panel that covers all names those that it could not read.
 */
import { printable } from '../../views/shell-quote.js';
import { html } from '../markup.js';
import { problemOf } from '../node.js';
import type { ShardState } from '../verdict.js';

export interface Scope {
  /** All shards; empty unless there are several. */
  readonly states: readonly ShardState[];
  /** The shard that the address names, or else the node's own; '' unless there are several. */
  readonly shard: string;
  /** The shard of the node that serves the page. */
  readonly own: string;
  /** True if there are several, and the address names none. */
  readonly isAll: boolean;
}

export interface Missing {
  readonly shard: string;
  readonly problem: string;
}

export interface Parts<Value> {
  readonly parts: readonly { readonly shard: string; readonly value: Value }[];
  readonly missing: readonly Missing[];
}

function obstacleOf({ problem, isDetached }: ShardState): string {
  return isDetached ? 'It was restored, and has not rejoined.' : problem;
}

/** Changes whenever readEach would ask other shards. */
export function keyOf({ states, shard, isAll }: Scope): string {
  return isAll ? states.map((each) => `${each.name} ${obstacleOf(each) === ''}`).join() : shard;
}

/** Asks each shard of the scope that is not known to be silent. Rejects if none answers. */
export async function readEach<Value>(
  { states, shard, isAll }: Scope,
  ask: (shard: string) => Promise<Value>,
): Promise<Parts<Value>> {
  if (!isAll) return { parts: [{ shard, value: await ask(shard) }], missing: [] };
  const answers = await Promise.all(
    states.map((state) => {
      const [name, problem] = [state.name, obstacleOf(state)];
      if (problem !== '') return { shard: name, problem };
      return ask(name).then(
        (value) => ({ shard: name, value }),
        (error: unknown) => ({ shard: name, problem: problemOf(error) }),
      );
    }),
  );
  const parts = answers.flatMap((each) => ('value' in each ? [each] : []));
  const missing = answers.flatMap((each) => ('problem' in each ? [each] : []));
  if (parts.length === 0) throw new Error(missing[0]?.problem);
  return { parts, missing };
}

/** What a panel covers that can show all shards; '' without shards. */
export function coverageOf({ shard, isAll }: Scope, missing: readonly string[] = []): string {
  if (!isAll) return oneShard(shard);
  return missing.length === 0 ? 'all shards' : `all shards except ${missing.join(', ')}`;
}

export function withoutHealth({ states }: Scope): string[] {
  return states.filter(({ health }) => health === null).map(({ name }) => name);
}

export function oneShard(shard: string): string {
  return shard && `shard ${shard}`;
}

/** The label beside the title of a panel. */
export function Covers({ text }: { text: string | undefined }) {
  return text ? html`<span class="badge covers">${text}</span>` : null;
}

export function MissingShards({ missing }: { missing: readonly Missing[] | undefined }) {
  return missing?.map(
    ({ shard, problem }) => html`<p class="notice warning missing" role="status">
      <b>The locks of the shard ${shard} are not shown.</b> ${printable(problem)}
    </p>`,
  );
}
