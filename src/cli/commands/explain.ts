/**
 * `holdfast explain`: prints why a lock is held or what happened to a request. The explanations
 * themselves come from src/views/explain.
 */

import { isHoldfastError } from '../../client/errors.js';
import { type ClusterOptions, readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { withLeader } from '../../ops/cluster/leader-call.js';
import type { NodeCall } from '../../ops/cluster/node-call.js';
import { readPlacedId, withRouter } from '../../ops/cluster/shard-call.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { formatEvent } from '../../ops/terminal/event-text.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { parseWhole } from '../../ops/terminal/flag-values.js';
import { partyText } from '../../ops/terminal/history-text.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { callerText } from '../../views/claimant-text.js';
import type { Json } from '../../views/event-json.js';
import { isUnavailable } from '../../views/explain/question.js';
import { type ExplainTarget, explainSteps } from '../../views/explain/search.js';
import { capitalized } from '../../views/format.js';
import type { EventJson } from '../../views/json-types.js';
import { optionsText } from '../../views/options-text.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { lastHoldOf } from '../last-hold.js';
import { waiterLine } from './get.js';

/** --request is a sequence number with --session, and a free-form id without it. */
function requestOf(input: CommandInput): string | number | null {
  const request = input.text('request') ?? null;
  if (request === null || input.text('session') === undefined) return request;
  return parseWhole('--request', request, 1, Number.MAX_SAFE_INTEGER);
}

function idOf(input: CommandInput, name: string): Uint8Array | null {
  const text = input.text(name);
  return text === undefined ? null : readPlacedId(`--${name}`, text).bytes;
}

/** What each fencing mode means for the protected resource. */
const FENCING: Readonly<Record<string, string>> = {
  required: 'Writes are safe only if the protected resource checks the fencing token.',
  'best-effort': 'The lock is best-effort: the protected resource checks no fencing tokens.',
};

/** Describes what would free the lock, its fencing mode and its queue. */
function lockLines(explanation: Json): string[] {
  const queue = explanation['queue'] as readonly Json[];
  const frees = String(explanation['frees']);
  const isHeld = explanation['holder'] !== null;
  return [
    explanation['is_free'] === true ? `  ${capitalized(frees)}.` : `  Frees it: ${frees}.`,
    ...(isHeld ? [`  ${FENCING[String(explanation['fencing'])]}`] : []),
    ...queue.map((waiter) => {
      const { position, place } = waiter;
      const who = [optionsText(waiter), callerText(waiter)].filter(Boolean).join('  ');
      return waiterLine(Number(position), Number(place), who || null);
    }),
  ];
}

/** Formats an explanation. `session` is the id of the session being explained, or null. */
export function explanationLines(explanation: Json, session: string | null): string[] {
  const { name, cause, shard } = explanation;
  const nameless = session === null ? 'a lock whose name is no longer known' : `session ${session}`;
  const lines = [`${name ?? nameless}: ${cause}`];
  for (const sentence of explanation['says'] as readonly string[]) lines.push(`  ${sentence}`);
  if (shard !== undefined) lines.push(`  All numbers and times are those of the shard ${shard}.`);
  if (shard !== undefined && name === null && session !== null) {
    lines.push('  Its parts in other shards have ids of their own, and are not shown.');
  }
  if (name !== null) lines.push(...lockLines(explanation));
  const events = explanation['events'] as readonly EventJson[];
  const attributions = explanation['said'] as readonly Json[];
  for (const event of events) {
    const asked =
      attributions.find((each) => each['revision'] === event['revision'])?.['asked_by'] ?? null;
    const by = asked === null ? '' : `, by ${asked}`;
    lines.push(`  ${formatEvent(event, Number(explanation['cluster_time']))}${by}`);
  }
  return lines;
}

/** Sends the requests that the explanation needs, one at a time. */
async function explain(call: NodeCall, target: ExplainTarget): Promise<Json> {
  const steps = explainSteps(target);
  let at = steps.next();
  while (at.done !== true) {
    const { operation, mayBeRefused } = at.value;
    let reply: Reply | null = null;
    try {
      reply = await call.request(operation);
    } catch (error) {
      if (!(mayBeRefused && isHoldfastError(error) && isUnavailable(error.number))) throw error;
    }
    at = steps.next(reply);
  }
  return at.value;
}

async function explainInShards(input: CommandInput, options: ClusterOptions): Promise<Json> {
  const { explainJson } = await import('../../client/explain.js');
  const [name] = input.args;
  const [session, lease] = ['session', 'lease'].map((flag) => input.text(flag)?.toLowerCase());
  const id = requestOf(input);
  const request = typeof id === 'number' ? { session: session ?? '', sequence: id } : id;
  const question = {
    ...(name !== undefined && { name }),
    ...(lease !== undefined && { lease }),
    ...(request === null ? session !== undefined && { session } : { request }),
    deadlineMs: options.timeoutMs,
  };
  return withRouter(options, (router) => explainJson(question, router));
}

async function run(input: CommandInput): Promise<number> {
  const target = {
    name: input.args[0] ?? null,
    session: idOf(input, 'session'),
    request: requestOf(input),
    lease: idOf(input, 'lease'),
  };
  const isOfSession = target.session !== null && target.request === null;
  if (isOfSession && (target.name !== null || target.lease !== null)) {
    throw new OptionError('--session', 'give it alone, or with a --request of that session');
  }
  if (!isOfSession && target.name === null && target.request === null && target.lease === null) {
    throw new OptionError('NAME', 'give a lock, --request, --lease or --session');
  }
  const options = readClusterOptions(input);
  const explanation = await withLeader(options, (call) => explain(call, target), {
    isRead: true,
    ifSharded: () => explainInShards(input, options),
  });
  const session = isOfSession ? (input.text('session') ?? null) : null;
  const lines = explanationLines(explanation, session);
  const last = await lastHoldOf(options, explanation);
  if (last !== null) lines.push(`  Token ${last.fencing_token} was held by ${partyText(last)}.`);
  input.output.result(last === null ? explanation : { ...explanation, last_hold: last }, lines);
  return ExitCode.Ok;
}

export const explainCommand: CommandSpec = {
  path: ['explain'],
  scope: 'owner',
  summary: 'explain why a lock is held or free, or what happened to a request or lease',
  details:
    'Prints a one-word cause for programs, then the holders and their leases, any delay, what ' +
    'would free the lock, the queue and the latest events. With the verb audit it also names the ' +
    'last holder of a lock that has recently become free; holdfast history has earlier ones. ' +
    'With --lease or --request it explains ' +
    'why that lease or request does or does not hold the lock. NAME may then be omitted, as long ' +
    'as the nodes retain an event that names the lock. With --session alone it uses the latest ' +
    'events to show whether the session is alive and what it holds and waits for, or how it ' +
    'ended.',
  arguments: [{ name: 'NAME', summary: 'the lock', isRequired: false }],
  options: [
    { name: 'lease', kind: 'text', value: 'LEASE', summary: 'the id of the lease to explain' },
    {
      name: 'request',
      kind: 'text',
      value: 'ID',
      summary: 'the id of the request to explain; with --session, its sequence number',
    },
    {
      name: 'session',
      kind: 'text',
      value: 'SESSION',
      summary: 'the session of --request; without --request, the session to explain',
    },
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    { args: 'explain jobs/nightly', description: 'who holds the lock, and until when' },
    {
      args: 'explain jobs/nightly --request nightly-7',
      description: 'why that request does not hold the lock',
    },
    {
      args: 'explain --request nightly-7',
      description: 'what happened to a request and its lock',
    },
    {
      args: 'explain --session 5b3f0a6c2d1e4f708192a3b4c5d6e7f8',
      description: 'whether a session is alive, and what it holds',
    },
  ],
  run,
};
