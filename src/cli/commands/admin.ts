/**
 * `holdfast admin …`: operator commands on locks and sessions. A forced release must name its lease
 * or token unless --any is given, and it stops no write until its barrier is raised.
 */

import { LEASES_CHECKED_MAX, RENEWAL_TTL_SHARE } from '../../client/bounds.js';
import { isHoldfastError } from '../../client/errors.js';
import type {
  AdminChange,
  AdminOptions,
  Client,
  ForcedRelease,
  LockView,
} from '../../client/index.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { readPlacedId } from '../../ops/cluster/shard-call.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type OptionSpec,
} from '../../ops/terminal/command.js';
import { reworded } from '../../ops/terminal/error-hints.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, optional, toggle } from '../../ops/terminal/flag-rows.js';
import { parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { formatDuration } from '../../views/format.js';
import { prefixText } from '../../views/prefix-text.js';
import { holdfastCommand, PLACEHOLDER } from '../../views/shell-quote.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { notePending } from '../access/access-command.js';
import { ATTRIBUTION_OPTIONS, readAttribution } from '../attribution.js';
import { LITERAL } from '../patterns.js';
import { describeDelay, describeUse } from '../use-text.js';
import { sharerLines } from './get.js';

export const ADMIN_OPTIONS: readonly OptionSpec[] = [
  ...ATTRIBUTION_OPTIONS,
  optional('request', anyText('ID'), 'a request id; a retry with the same id has no second effect'),
];

/** Timeout for reading the holders before a forced release, which goes ahead without them. */
const LOOK_MS_MAX = 1_000;

const PREFIX: OptionSpec = {
  ...optional(
    'prefix',
    anyText('PREFIX'),
    'apply to every lock with this prefix instead of NAME; empty for all locks',
  ),
  repeatAdvice: 'Give one prefix in each command',
};

function readAdminOptions(input: CommandInput, deadlineMs: number): AdminOptions {
  const requestId = input.text('request');
  return {
    ...readAttribution(input),
    deadlineMs,
    ...(requestId === undefined ? {} : { requestId }),
  };
}

export async function atLeader<T>(
  input: CommandInput,
  work: (client: Client, adminOptions: AdminOptions) => Promise<T>,
): Promise<T> {
  const options = readClusterOptions(input);
  const adminOptions = readAdminOptions(input, options.timeoutMs);
  const { withOperator } = await import('../../ops/cluster/client-holder.js');
  return withOperator(options, 'leader', (client) => work(client, adminOptions));
}

interface LeaseSelector {
  readonly lease?: string;
  readonly token?: number;
  readonly any?: true;
}

/** Requires exactly one of --token, --lease and --any. */
function readLeaseSelector(input: CommandInput): LeaseSelector {
  const [token, lease] = [input.text('token'), input.text('lease')];
  const isAny = input.flag('any');
  if ([token !== undefined, lease !== undefined, isAny].filter(Boolean).length !== 1) {
    const sentence = 'name the lease: --token N, --lease ID, or --any for every holder';
    throw new OptionError('--token', sentence);
  }
  if (isAny) return { any: true };
  if (lease !== undefined) return { lease: readPlacedId('--lease', lease).text };
  return { token: parseWhole('--token', token ?? '', 1, Number.MAX_SAFE_INTEGER) };
}

/**
 * Upper bound on the time until a running Holdfast client next renews, and so learns of the
 * release. The TTL is not needed: renewals are at most a third of it apart, so the next one is due
 * within a third of the lease's remaining time.
 */
function heardWithinMs({ deadlineMs, clusterTimeMs }: ForcedRelease): number {
  return Math.ceil(Math.max(0, deadlineMs - clusterTimeMs) * RENEWAL_TTL_SHARE);
}

/** Describes the ended lease and the operator's next step. */
export function releasedLines(name: string, forced: ForcedRelease, shard?: string): string[] {
  const { barrierToken, token, principal, metadata } = forced;
  const where = shard === undefined ? '' : ` of the shard ${shard}`;
  const who = metadata === null ? `principal ${principal}${where}` : decodeText(metadata);
  if (token === 0)
    return [
      `${name}  the delay after the lease of ${who} is ended`,
      `barrier token  ${barrierToken}`,
    ];
  const heard = formatDuration(heardWithinMs(forced));
  return [
    `${name}  token ${token} of ${who} is ended`,
    `barrier token  ${barrierToken}`,
    'Its holder can write until it learns of this. A Holdfast client does when it renews:',
    `within about ${heard} of the release, some renewals later if its session has more than`,
    `${LEASES_CHECKED_MAX} leases. At every guard of the lock (with its --redis-prefix, if any):`,
    `  ${holdfastCommand('guard raise', name, { token: barrierToken, postgres: 'URL' })}`,
  ];
}

/** The reply has only the oldest lease, so the rest comes from a read just `before` it. */
function otherEffects(before: LockView | undefined, { token }: ForcedRelease, isAny: boolean) {
  if (before === undefined) return [];
  const lines: string[] = [];
  const ended = isAny ? before.holders : before.holders.filter((each) => each.token === token);
  if (isAny && describeUse(before) !== '') {
    lines.push(
      `All holders are ended. Just before: ${describeUse(before)}`,
      ...sharerLines(before),
    );
  }
  if (isAny && before.delay !== undefined) lines.push(`It is no longer ${describeDelay(before)}.`);
  if (!isAny && before.holderCount > 1) {
    lines.push('The other holders stay, but the barrier also refuses their older tokens.');
  }
  if (ended.some(({ setSize }) => setSize !== undefined)) {
    lines.push(
      'A set ends whole, and the barrier is for all its locks; holdfast audit names them.',
    );
  }
  return lines;
}

async function forceRelease(input: CommandInput): Promise<number> {
  const name = input.args[0] ?? '';
  const selector = readLeaseSelector(input);
  const [before, forced, shard] = await atLeader(input, async (client, adminOptions) => {
    const lock = await client.get(name, { deadlineMs: LOOK_MS_MAX }).catch(() => undefined);
    const ended = await client.admin.forceRelease(name, selector, adminOptions);
    const router = (await import('../../client/client.js')).Client.routerOf(client);
    return [
      lock,
      ended,
      router.mapCache.isSharded ? router.ownerOf(name).name : undefined,
    ] as const;
  }).catch((error: unknown) => {
    if (!isHoldfastError(error, 'CONFLICT')) throw error;
    throw reworded(error, `${error.message}; look again: ${holdfastCommand('get', name)}`);
  });
  const { barrierToken, token, sinceMs, deadlineMs, principal, clusterTimeMs } = forced;
  const metadata = forced.metadata === null ? null : decodeText(forced.metadata);
  const next = holdfastCommand('guard raise', name, { token: barrierToken });
  const json = {
    name,
    barrier_token: barrierToken,
    fencing_token: token,
    since: sinceMs,
    expires_at: deadlineMs,
    principal,
    metadata,
    cluster_time: clusterTimeMs,
    heard_within_ms: heardWithinMs(forced),
    next,
    ...(shard && { shard }),
  };
  const effects = otherEffects(before, forced, selector.any === true);
  input.output.result(json, [...releasedLines(name, forced, shard), ...effects]);
  return ExitCode.Ok;
}

interface RuleTarget {
  readonly name?: string;
  readonly prefix?: string;
}

function readRuleTarget(input: CommandInput): RuleTarget {
  const [name] = input.args;
  const prefix = input.text('prefix');
  if ((name === undefined) === (prefix === undefined)) {
    throw new OptionError('NAME', 'give a lock, or --prefix, and not both');
  }
  return name === undefined ? { prefix: prefix ?? '' } : { name };
}

function changeJson({ name = null, prefix = null }: Record<string, unknown>, change: AdminChange) {
  return { name, prefix, revision: change.revision };
}

async function disable(input: CommandInput): Promise<number> {
  const target = readRuleTarget(input);
  const change = await atLeader(input, (client, adminOptions) =>
    client.admin.disable({ ...target, literal: LITERAL.read(input) }, adminOptions),
  );
  const which = target.name ?? prefixText(target.prefix ?? '');
  const { name = null, ...prefix } = target;
  const back = holdfastCommand('admin enable', name, { ...prefix, reason: PLACEHOLDER });
  input.output.result({ ...changeJson({ ...target }, change), ...notePending(input, change) }, [
    `${which}  disabled since revision ${change.revision}; holders and waiters are kept`,
    `back: ${back}`,
  ]);
  return ExitCode.Ok;
}

async function enable(input: CommandInput): Promise<number> {
  const target = readRuleTarget(input);
  const change = await atLeader(input, (client, adminOptions) =>
    client.admin.enable(target, adminOptions),
  );
  const which = target.name ?? prefixText(target.prefix ?? '');
  const { revision } = change;
  const what = revision === 0 ? 'was not disabled' : `enabled since revision ${revision}`;
  const json = { ...changeJson({ ...target }, change), ...notePending(input, change) };
  input.output.result(json, [`${which}  ${what}`]);
  return ExitCode.Ok;
}

async function expireSession(input: CommandInput): Promise<number> {
  const id = readPlacedId('SESSION', input.args[0] ?? '').text;
  const { revision, isSharded } = await atLeader(input, async (client, adminOptions) => {
    const { mapCache } = (await import('../../client/client.js')).Client.routerOf(client);
    return {
      ...(await client.admin.expireSession(id, adminOptions)),
      isSharded: mapCache.isSharded,
    };
  }).catch((error: unknown) => {
    if (!isHoldfastError(error, 'SESSION_EXPIRED')) throw error;
    throw reworded(error, `session ${id} has already ended or never existed`);
  });
  input.output.result({ session: id, revision }, [
    `session ${id}  ended with its waits and leases, revision ${revision}`,
  ]);
  if (isSharded) {
    input.output.note('this covers one shard; `admin ls sessions` lists the parts in the others');
  }
  return ExitCode.Ok;
}

const NAME = { name: 'NAME', summary: 'the lock', isRequired: false };

export const adminCommands: readonly CommandSpec[] = [
  {
    path: ['admin', 'force-release'],
    scope: 'owner',
    summary: 'end the lease that holds a lock, whoever owns it',
    details:
      'The first waiter is granted the lock in the same log entry. The command prints the ' +
      'barrier token and the command that raises it at a guard; until it is raised, the old ' +
      'holder can still write. The old holder learns of the release at its next renewal, and an ' +
      'upper bound on that time is printed too. Exits with 1 (CONFLICT) if the lock is free or ' +
      'held by another lease than the one named. Exits with 76 if the outcome is unknown; retry ' +
      'with the same --request.',
    arguments: [{ ...NAME, isRequired: true }],
    options: [
      optional('token', anyText('N'), 'release the lease with this fencing token'),
      optional('lease', anyText('ID'), 'release the lease with this id'),
      toggle('any', 'end every lease and delay of the lock'),
      ...ADMIN_OPTIONS,
      ...CLUSTER_OPTIONS,
    ],
    examples: [
      {
        args: 'admin force-release jobs/nightly --token 41 --reason "worker-7 hangs"',
        description: 'release only the holder that `holdfast get` showed, not a later one',
      },
      {
        args: 'admin force-release jobs/nightly --any --reason "restore" --actor ops@bastion',
        description: 'release whoever holds it',
      },
    ],
    run: forceRelease,
  },
  {
    path: ['admin', 'disable'],
    scope: 'all',
    summary: 'refuse new acquires of a lock, or of every lock under a prefix',
    details:
      'New acquires fail with DISABLED (exit code 75) until the lock is enabled again. The ' +
      'current holder and waiters are not affected; use `admin force-release` to remove a ' +
      'holder. At most 256 names and prefixes can be disabled; beyond that the command fails ' +
      'with LIMIT (exit code 75).',
    arguments: [NAME],
    options: [PREFIX, LITERAL, ...ADMIN_OPTIONS, ...CLUSTER_OPTIONS],
    examples: [
      {
        args: 'admin disable jobs/nightly --reason "restore of the database"',
        description: 'one lock',
      },
      {
        args: 'admin disable --prefix jobs/ --reason "restore"',
        description: 'all locks under jobs/',
      },
    ],
    run: disable,
  },
  {
    path: ['admin', 'enable'],
    scope: 'all',
    summary: 'undo `admin disable` for exactly this name or prefix',
    details: 'If the name or prefix was not disabled, the command succeeds with revision 0.',
    arguments: [NAME],
    options: [PREFIX, ...ADMIN_OPTIONS, ...CLUSTER_OPTIONS],
    examples: [
      {
        args: 'admin enable --prefix jobs/ --reason "restored"',
        description: 'all locks under jobs/',
      },
    ],
    run: enable,
  },
  {
    path: ['admin', 'expire-session'],
    scope: 'owner',
    summary: 'end a session, whoever owns it, with its waits and leases',
    details:
      'With shards, it ends the part with this id. The parts in other shards end when their ' +
      'process notices that, or else by their TTL. Exits with 70 (SESSION_EXPIRED) if the ' +
      'session has already ended or never existed.',
    arguments: [{ name: 'SESSION', summary: 'the session’s id', isRequired: true }],
    options: [...ADMIN_OPTIONS, ...CLUSTER_OPTIONS],
    examples: [
      {
        args: 'admin expire-session 5f0c9e3a6b1d47c28e90a1b2c3d4e5f6 --reason "its host is gone"',
        description: 'take the id from `admin ls sessions` or from the audit stream',
      },
    ],
    run: expireSession,
  },
];
