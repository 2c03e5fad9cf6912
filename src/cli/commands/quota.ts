/** `holdfast quota …`: sets, removes and lists rate limits and quotas. */

import { checkQuotaTarget, QUOTA_FIELDS } from '../../client/access/quotas.js';
import type { ListedQuota, QuotaLimits, QuotaTarget } from '../../client/index.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type OptionSpec,
} from '../../ops/terminal/command.js';
import { anyText, optional } from '../../ops/terminal/flag-rows.js';
import { parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { prefixCell } from '../../views/prefix-text.js';
import {
  CHANGE_OPTIONS,
  changing,
  collect,
  printChange,
  printList,
  reading,
} from '../access/access-command.js';
import { appliesToNobody } from '../access/cautions.js';
import { LITERAL } from '../patterns.js';

const LIMITS = QUOTA_FIELDS.map(({ limit }) => limit);

function readTarget({ args: [scope, subject] }: CommandInput): QuotaTarget {
  return checkQuotaTarget({ scope, subject } as QuotaTarget);
}

/** The limits that are named; undefined for `none`. */
function readLimits(input: CommandInput): QuotaLimits {
  const named = LIMITS.filter((limit) => input.text(limit) !== undefined);
  if (named.length === 0) {
    const flags = LIMITS.map((limit) => `--${limit}`).join(', ');
    throw new OptionError('--rate', `give at least one of ${flags}`);
  }
  const limitOf = (limit: string, text = ''): number | undefined =>
    text === 'none' ? undefined : parseWhole(`--${limit}`, text, 0, Number.MAX_SAFE_INTEGER);
  return Object.fromEntries(named.map((limit) => [limit, limitOf(limit, input.text(limit))]));
}

function quotaJson({ scope, subject, limits }: ListedQuota): object {
  const values = LIMITS.map((limit) => [limit, limits[limit] ?? null]);
  return { scope, subject, ...Object.fromEntries(values) };
}

function subjectText({ scope, subject }: QuotaTarget): string {
  return scope === 'lock' ? prefixCell(subject) : subject;
}

function targetText({ scope, subject }: QuotaTarget): string {
  return scope === 'lock' ? `lock prefix ${prefixCell(subject)}` : `${scope} ${subject}`;
}

async function set(input: CommandInput): Promise<number> {
  const target = readTarget(input);
  const named = readLimits(input);
  const literal = LITERAL.read(input) || Object.values(named).every((each) => each === undefined);
  return changing(input, async (client, why, deadline) => {
    const known = (await collect(client.quotas.list(deadline))).find(
      ({ scope, subject }) => scope === target.scope && subject === target.subject,
    );
    const limits = { ...known?.limits, ...named };
    const isUnused = await appliesToNobody(client, target, deadline);
    const change = await client.quotas.set({ ...target, literal }, limits, why);
    if (isUnused) {
      const missing = `there is no ${target.scope} ${target.subject}`;
      input.output.note(`warning: ${missing}, so this quota limits nobody yet`);
    }
    const kept = LIMITS.filter((limit) => limits[limit] !== undefined);
    const has = kept.map((limit) => `${limit} ${limits[limit]}`).join(', ') || 'no quota';
    const done = `${targetText(target)} has ${has}`;
    return printChange(input, change, quotaJson({ ...target, limits }), done);
  });
}

async function remove(input: CommandInput): Promise<number> {
  const target = readTarget(input);
  const change = await changing(input, (client, why) => client.quotas.remove(target, why));
  return printChange(input, change, target, `${targetText(target)} has no quota`);
}

async function list(input: CommandInput): Promise<number> {
  const quotas = await reading(input, (client, deadline) => collect(client.quotas.list(deadline)));
  const rows = quotas.map((quota) => {
    const values = LIMITS.map((limit) => String(quota.limits[limit] ?? '-'));
    return [quota.scope, subjectText(quota), ...values];
  });
  const heading = ['scope', 'subject', ...LIMITS];
  return printList(input, 'quotas', quotas.map(quotaJson), [heading, ...rows]);
}

const TARGET = [
  {
    name: 'SCOPE',
    summary: 'principal, tenant, address or lock',
    isRequired: true,
    choices: ['principal', 'tenant', 'address', 'lock'],
  },
  {
    name: 'SUBJECT',
    summary: 'a name or an IP address, or * for each one without a quota; for lock, a prefix',
    isRequired: true,
  },
];
const LIMIT_OPTIONS = QUOTA_FIELDS.map(({ limit, meaning }): OptionSpec => {
  return optional(limit, anyText('N|none'), meaning.replace(/; default.*/, ''));
});

export const quotaCommands: readonly CommandSpec[] = [
  {
    path: ['quota', 'set'],
    scope: 'all',
    summary: 'limit a principal, a tenant, a source address or the locks under a prefix',
    details:
      'Limits that are not named are kept, and `none` removes one. An address can have --rate, ' +
      '--watches and --connections, and a lock --rate and --waits. A request beyond a limit ' +
      'gets LIMIT; nothing that was already granted is ended.',
    arguments: TARGET,
    options: [...LIMIT_OPTIONS, LITERAL, ...CHANGE_OPTIONS],
    examples: [
      { args: 'quota set tenant shop --rate 500 --leases 10000', description: 'one tenant' },
      { args: "quota set address '*' --connections 100", description: 'each source address' },
      { args: 'quota set lock jobs/ --waits none', description: 'remove one limit' },
    ],
    run: set,
  },
  {
    path: ['quota', 'remove'],
    scope: 'all',
    summary: 'remove a quota with all its limits',
    details: 'If there was none, the command succeeds with revision 0.',
    arguments: TARGET,
    options: CHANGE_OPTIONS,
    examples: [{ args: 'quota remove tenant shop', description: 'one tenant' }],
    run: remove,
  },
  {
    path: ['quota', 'list'],
    scope: 'copy',
    summary: 'list the quotas',
    details: '`usage` shows what each tenant and principal uses.',
    arguments: [],
    options: CLUSTER_OPTIONS,
    examples: [{ args: 'quota list', description: 'all quotas' }],
    run: list,
  },
];
