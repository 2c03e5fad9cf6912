/**
 * `holdfast guard …`: shows and raises the fencing marks of guarded resources, and prepares their
 * stores.
 *
 * Each command prints the mark's location, because a barrier has no effect unless it is raised
 * where the program keeps its marks. Without `--token`, the cluster supplies the barrier token.
 */
import type { Deadline } from '../../guards/deadline.js';
import { highestMark, type Mark } from '../../guards/fence.js';
import type { OpenGuard } from '../../guards/open/opened.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, optional, repeated, toggle } from '../../ops/terminal/flag-rows.js';
import { parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { noMark, readStore, STORE_OPTIONS, withDeadline, withGuard } from './guard-store.js';

const NAME_ARGUMENT = { name: 'NAME', summary: 'the lock', isRequired: true };

interface Finding {
  readonly mark: Mark;
  /** False when the store had no mark before the command. */
  readonly hadMark: boolean;
  readonly location: string;
  readonly weaknesses: readonly string[];
}

/**
 * A failed check, as with read-only credentials, must neither hide the mark nor look like a pass.
 */
function weaknessesOf(opened: OpenGuard): Promise<string[]> {
  return opened
    .weaknesses()
    .catch((error: Error) => [`the store was not checked: ${error.message}`]);
}

function describeRefusals({ token, sharedToken = 0 }: Mark): string {
  const parts: string[] = [];
  if (token > 0) parts.push(`tokens below ${token} are refused`);
  if (sharedToken > token) parts.push(`exclusive tokens below ${sharedToken} are refused`);
  return parts.length === 0 ? 'no token was seen yet' : parts.join('; ');
}

function printMark(input: CommandInput, { mark, hadMark, location, weaknesses }: Finding): void {
  const { output } = input;
  const { lock, token, refused, sharedToken = 0 } = mark;
  const highest = highestMark(mark);
  const count = refused === null ? '' : `; ${refused} refused so far`;
  const tokens = { fencing_token: token, shared_token: sharedToken, highest_token: highest };
  const json = { lock, ...tokens, refused, location, had_mark: hadMark, weaknesses };
  const lines = [`${lock}  ${describeRefusals(mark)}${count}`, `mark  ${location}`];
  if (sharedToken > 0) lines.push(`shared mark  ${sharedToken}; the highest token is ${highest}`);
  output.result(json, lines);
  if (!output.isJson) for (const each of weaknesses) output.note(each);
}

async function show(input: CommandInput): Promise<number> {
  const name = input.args[0] ?? '';
  const finding = await withDeadline(input, (deadline) =>
    withGuard(input, deadline, async (opened): Promise<Finding> => {
      const mark = await opened.guard.mark(name);
      const location = opened.locate(name);
      return {
        mark,
        hadMark: highestMark(mark) > 0,
        location,
        weaknesses: await weaknessesOf(opened),
      };
    }),
  );
  printMark(input, finding);
  return ExitCode.Ok;
}

/** The holder's token, or else the revision of the lock's last event. Later tokens are larger. */
async function barrierOf(input: CommandInput, name: string, deadline: Deadline): Promise<number> {
  const options = readClusterOptions(input);
  const { withClient } = await import('../../ops/cluster/client-holder.js');
  const lock = await withClient(options, 'node', (client) =>
    client.get(name, { deadlineMs: deadline.remainingMs }),
  );
  const token = lock.holder?.token ?? lock.revision;
  if (token > 0) return token;
  throw new OptionError('--token', `give a token: the cluster knows no event of lock ${name}`);
}

async function raise(input: CommandInput, deadline: Deadline): Promise<number> {
  const name = input.args[0] ?? '';
  const store = readStore(input);
  const given = input.text('token');
  const token =
    given === undefined
      ? await barrierOf(input, name, deadline)
      : parseWhole('--token', given, 1, Number.MAX_SAFE_INTEGER);
  const finding = await withGuard(input, deadline, async (opened): Promise<Finding> => {
    const hadMark = highestMark(await opened.guard.mark(name)) > 0;
    if (!hadMark && !input.flag('allow-new-mark')) throw noMark(store, opened.locate(name));
    const mark = await opened.guard.raise(name, token);
    return { mark, hadMark, location: opened.locate(name), weaknesses: await weaknessesOf(opened) };
  });
  printMark(input, finding);
  const { mark } = finding;
  if (mark.token > token) input.output.note(`nothing was raised: ${token} is below ${mark.token}`);
  return ExitCode.Ok;
}

async function migrate(input: CommandInput): Promise<number> {
  const roles = input.list('grant');
  if (input.flag('print')) {
    const { grantsSql, marksSql } = await import('../../guards/postgres/schema.js');
    const text = marksSql() + grantsSql(roles);
    input.output.result({ sql: text }, text.trimEnd().split('\n'));
    return ExitCode.Ok;
  }
  const weaknesses = await withDeadline(input, (deadline) =>
    withGuard(input, deadline, async (opened) => {
      await opened.migrate(roles);
      return weaknessesOf(opened);
    }),
  );
  input.output.result({ migrated: true, weaknesses }, ['the store can check fencing tokens']);
  if (!input.output.isJson) for (const each of weaknesses) input.output.note(each);
  return ExitCode.Ok;
}

export const guardCommands: readonly CommandSpec[] = [
  {
    path: ['guard', 'show'],
    scope: 'local',
    summary: 'show a lock’s fencing mark at a resource, and any risks of losing the mark',
    details:
      'It also shows the shared mark, the highest token of a reader. When you restore a cluster, ' +
      '--revision-floor must reach both marks; --json gives the larger as highest_token. An S3 ' +
      'store is probed with a temporary object beside the guarded one.',
    arguments: [NAME_ARGUMENT],
    options: [...STORE_OPTIONS],
    examples: [
      {
        args: 'guard show jobs/nightly --redis redis://127.0.0.1:6379',
        description: 'show the mark and the number of refused writes',
      },
    ],
    run: show,
  },
  {
    path: ['guard', 'raise'],
    scope: 'owner',
    summary: 'raise the mark of a lock, so that every older token is refused from now on',
    details:
      'Raises a barrier. Use it after a forced release, or after restoring the resource from a ' +
      'backup. Without --token, the cluster supplies the holder’s token, or for a free lock the ' +
      'revision of its last event; any later grant has a larger token. A mark is never lowered, ' +
      'so repeat the command if it fails or times out. It prints the mark’s location. It fails ' +
      'if there is no mark, because the program may keep its marks elsewhere.',
    arguments: [NAME_ARGUMENT],
    options: [
      optional('token', anyText('NUMBER'), 'the barrier token'),
      toggle('allow-new-mark', 'create a missing mark, although the address may then be wrong'),
      ...STORE_OPTIONS,
      ...CLUSTER_OPTIONS.filter(({ name }) => name !== 'timeout'),
    ],
    examples: [
      {
        args: 'guard raise jobs/nightly --token 42 --postgres postgres://127.0.0.1/app',
        description: 'refuse tokens below 42',
      },
      {
        args: 'guard raise jobs/nightly --redis redis://127.0.0.1:6379',
        description: 'refuse every token older than the current holder’s',
      },
      {
        args: 'guard raise jobs/7 --token 42 --redis redis://127.0.0.1:6379/2 --redis-prefix app:',
        description: 'for a program with its own database and prefix',
      },
    ],
    run: (input) => withDeadline(input, (deadline) => raise(input, deadline)),
  },
  {
    path: ['guard', 'migrate'],
    scope: 'local',
    summary: 'create what a store needs to check fencing tokens, and check that it can',
    details:
      'Repeating it changes nothing. Redis and S3 need nothing created. It fails for a Redis ' +
      'that refuses the script or may evict marks, and for an S3 store that does not enforce ' +
      'conditional writes or that expires objects.',
    arguments: [],
    options: [
      ...STORE_OPTIONS,
      repeated('grant', anyText('ROLE'), 'let this PostgreSQL role use the guard; can be repeated'),
      toggle('print', 'print the SQL for PostgreSQL instead'),
    ],
    examples: [
      {
        args: 'guard migrate --postgres postgres://127.0.0.1/app',
        description: 'create the marks',
      },
      { args: 'guard migrate --print', description: 'print the SQL for your own migration tool' },
    ],
    run: migrate,
  },
];
