/** `holdfast policy …`: sets, removes and lists the limits on acquires under a prefix. */
import { POLICY_FIELDS } from '../../client/access/policies.js';
import { isBadRequest } from '../../client/errors.js';
import type { PolicyLimits } from '../../client/index.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { parseDuration } from '../../ops/terminal/duration.js';
import { reworded } from '../../ops/terminal/error-hints.js';
import { parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { formatDuration } from '../../views/format.js';
import { prefixCell, prefixText } from '../../views/prefix-text.js';
import {
  CHANGE_OPTIONS,
  changing,
  collect,
  printChange,
  printList,
  reading,
} from '../access/access-command.js';
import { LITERAL } from '../patterns.js';

/** A flag takes a duration, so `ttl_ms_max` is `--ttl-max`. */
const LIMITS = POLICY_FIELDS.map((field) => ({
  ...field,
  key: field.key as keyof PolicyLimits,
  flag: field.name.replace('_ms', '').replaceAll('_', '-'),
  isTime: field.name.includes('_ms'),
}));
type Limit = (typeof LIMITS)[number];

/** Undefined for `none`. */
function readLimit({ flag, type, isTime, min, max }: Limit, text = ''): unknown {
  const option = `--${flag}`;
  if (text === 'none') return undefined;
  if (type === 'text') {
    if (text === 'required' || text === 'best-effort') return text;
    throw new OptionError(option, `give required, best-effort or none, not '${text}'`);
  }
  if (!isTime) return parseWhole(option, text, min, max);
  const ms = parseDuration(option, text);
  if (ms >= min && ms <= max) return ms;
  throw new OptionError(
    option,
    `give ${formatDuration(min)} to ${formatDuration(max)}, not '${text}'`,
  );
}

function limitText({ key, isTime }: Limit, limits: PolicyLimits): string {
  const value = limits[key];
  if (value === undefined) return '-';
  return isTime ? formatDuration(Number(value)) : String(value);
}

function policyJson(prefix: string, limits: PolicyLimits): object {
  return {
    prefix,
    ...Object.fromEntries(LIMITS.map(({ name, key }) => [name, limits[key] ?? null])),
  };
}

/** Names flags instead of the client's options. */
function explain(error: unknown): never {
  if (!isBadRequest(error)) throw error;
  const renamed = (text: string, { key, flag }: Limit): string => text.replaceAll(key, `--${flag}`);
  throw reworded(error, LIMITS.reduce(renamed, error.message));
}

async function set(input: CommandInput): Promise<number> {
  const prefix = input.args[0] ?? '';
  const given = LIMITS.filter(({ flag }) => input.text(flag) !== undefined);
  if (given.length === 0) {
    const flags = LIMITS.map(({ flag }) => `--${flag}`).join(', ');
    throw new OptionError('--ttl-default', `give at least one of ${flags}`);
  }
  const named = given.map((limit) => [limit.key, readLimit(limit, input.text(limit.flag))]);
  return changing(input, async (client, why, deadline) => {
    const known = (await collect(client.policies.list(deadline))).find((p) => p.prefix === prefix);
    const limits: PolicyLimits = { ...known?.limits, ...Object.fromEntries(named) };
    const literal = LITERAL.read(input) || named.every(([, value]) => value === undefined);
    const change = await client.policies.set(prefix, { ...limits, literal }, why).catch(explain);
    const kept = LIMITS.filter(({ key }) => limits[key] !== undefined);
    const has = kept.map((limit) => `${limit.flag} ${limitText(limit, limits)}`).join(', ');
    const done = `${prefixText(prefix)} have ${has || 'no policy'}`;
    return printChange(input, change, policyJson(prefix, limits), done);
  });
}

async function remove(input: CommandInput): Promise<number> {
  const prefix = input.args[0] ?? '';
  const change = await changing(input, (client, why) => client.policies.remove(prefix, why));
  return printChange(input, change, { prefix }, `${prefixText(prefix)} have no policy`);
}

async function list(input: CommandInput): Promise<number> {
  const all = await reading(input, (client, deadline) => collect(client.policies.list(deadline)));
  const json = all.map(({ prefix, revision, limits }) => ({
    ...policyJson(prefix, limits),
    revision,
  }));
  const rows = all.map(({ prefix, limits }) => [
    prefixCell(prefix),
    ...LIMITS.map((limit) => limitText(limit, limits)),
  ]);
  return printList(input, 'policies', json, [
    ['prefix', ...LIMITS.map(({ flag }) => flag)],
    ...rows,
  ]);
}

function placeholderOf({ type, isTime }: Limit): string {
  if (type === 'text') return 'required|best-effort|none';
  return isTime ? 'TIME|none' : 'N|none';
}

const PREFIX = { name: 'PREFIX', summary: 'of lock names; empty for all locks', isRequired: true };

export const policyCommands: readonly CommandSpec[] = [
  {
    path: ['policy', 'set'],
    scope: 'all',
    summary: 'limit the TTLs, holds, waits and queues of the locks under a prefix',
    details:
      'Limits that are not named are kept, and `none` removes one. A lock has the policy of its ' +
      'longest prefix alone. Existing leases and waits are not affected. Under --hold-max, ' +
      'clients that do not know about a maximum hold are refused.',
    arguments: [PREFIX],
    options: [
      ...LIMITS.map((limit) => {
        const { flag: name, meaning: summary } = limit;
        return { name, kind: 'text', value: placeholderOf(limit), summary } as const;
      }),
      LITERAL,
      ...CHANGE_OPTIONS,
    ],
    examples: [
      { args: 'policy set jobs/ --ttl-max 1m --hold-max 2h', description: 'bound all jobs' },
      { args: 'policy set jobs/ --hold-max none', description: 'remove one limit' },
    ],
    run: set,
  },
  {
    path: ['policy', 'remove'],
    scope: 'all',
    summary: 'remove the policy of exactly this prefix',
    details: 'If there was none, the command succeeds with revision 0.',
    arguments: [PREFIX],
    options: CHANGE_OPTIONS,
    examples: [{ args: 'policy remove jobs/', description: 'one prefix' }],
    run: remove,
  },
  {
    path: ['policy', 'list'],
    scope: 'copy',
    summary: 'list the policies',
    arguments: [],
    options: CLUSTER_OPTIONS,
    examples: [{ args: 'policy list', description: 'all policies' }],
    run: list,
  },
];
