/**
 * `holdfast decide`: answers a script's question from what a cluster or a node has printed. It asks
 * no node itself, so it also serves for pods that only `kubectl` reaches.
 */
import { createInterface } from 'node:readline';
import { buffer } from 'node:stream/consumers';
import { decodeText, NotUtf8 } from '../../collections/text-file.js';
import { readNodeId } from '../../ops/cluster/cluster-options.js';
import type { ArgumentSpec, CommandInput, CommandSpec } from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { oneOf, toggle } from '../../ops/terminal/flag-rows.js';
import { joinRequestIn, waitsForBootstrap } from '../../server/bootstrap/waiting.js';
import {
  allShardsOf,
  describeFaults,
  featureLevelOf,
  isMember,
  mayStop,
  membersOf,
  nextToStop,
  refusal,
  type ShardJson,
  shardsOf,
} from '../status/decisions.js';

/** A command's result: the object for --json, and the lines of text. */
type Answer = readonly [object, string[]];

const NODES: ArgumentSpec = { name: 'NODE', summary: 'node ids', isRequired: true, isList: true };
const STOPPING = { name: 'stopping', kind: 'list', value: 'NODE' } as const;

async function readJson(): Promise<Record<string, unknown>> {
  try {
    return Object(JSON.parse(decodeText(await buffer(process.stdin))));
  } catch (error) {
    const why = error instanceof NotUtf8 ? error.message : 'is empty, or is not JSON';
    throw new CliError('USAGE', `standard input ${why}`);
  }
}

const readShards = async (): Promise<ShardJson[]> => allShardsOf(await readJson());

async function stop(input: CommandInput): Promise<Answer> {
  const candidates = input.args.map((word) => readNodeId('NODE', word));
  const stopping = input.list(STOPPING.name).map((word) => readNodeId('--stopping', word));
  const [status, other] = shardsOf(await readJson());
  if (status === undefined || other !== undefined) {
    throw new CliError('USAGE', 'node ids belong to one shard, so give holdfast status a --shard');
  }
  const nodeId = input.flag('rolling')
    ? nextToStop(status, candidates, stopping)
    : candidates.find((each) => mayStop(status, [each, ...stopping]));
  if (nodeId !== undefined) return [{ node_id: nodeId }, [String(nodeId)]];
  throw refusal(
    `node ${candidates.join(' or ')} may not stop now: ${describeFaults(status, stopping)}`,
  );
}

async function members(): Promise<Answer> {
  const rows = (await readShards()).flatMap(membersOf);
  const lineOf = (row: object): string =>
    Object.values(row)
      .map((cell) => cell ?? 'off')
      .join(' ');
  return [{ members: rows }, rows.map(lineOf)];
}

async function left({ args: [name, id = ''] }: CommandInput): Promise<Answer> {
  const nodeId = readNodeId('NODE', id);
  const status = (await readShards()).find(({ shard }) => shard === name);
  if (status !== undefined && !isMember(status, nodeId)) return [{}, []];
  throw refusal(`the status of the shard ${name} does not show that node ${nodeId} has left`);
}

async function level({ args: [word = ''] }: CommandInput): Promise<Answer> {
  const choose = Math[oneOf(['min', 'max']).parse('WHICH', word)];
  const found = choose(...(await readShards()).map(featureLevelOf));
  if (!Number.isInteger(found)) throw new CliError('USAGE', 'the status has no feature level');
  return [{ feature_level: found }, [String(found)]];
}

async function unused(): Promise<Answer> {
  const { ready, reason } = await readJson();
  if (ready === false && waitsForBootstrap(String(reason))) return [{}, []];
  throw refusal('the node does not say that it waits for holdfast init');
}

async function join(): Promise<Answer> {
  let words: string[] | undefined;
  for await (const line of createInterface(process.stdin)) words = joinRequestIn(line) ?? words;
  if (words === undefined) throw refusal('the node has not asked to join');
  return [{ arguments: words }, [words.join(' ')]];
}

/** Declares a subcommand of `decide`. The first word of `example` is its name. */
function question(
  example: string,
  answer: (input: CommandInput) => Promise<Answer>,
  spec: Pick<CommandSpec, 'summary' | 'details'> & Partial<CommandSpec>,
): CommandSpec {
  return {
    path: ['decide', example.split(' ')[0]!],
    scope: 'local',
    arguments: [],
    options: [],
    examples: [{ args: `decide ${example}`, description: 'in a script' }],
    ...spec,
    async run(input) {
      input.output.result(...(await answer(input)));
      return ExitCode.Ok;
    },
  };
}

export const decideCommands: readonly CommandSpec[] = [
  question('stop 3 2 < status.json', stop, {
    summary: 'print the first of these nodes without which a majority serves',
    details:
      'It reads `status --json` of one shard, and exits with 1 if there is no such node. A node ' +
      'that is not a member may stop.',
    arguments: [NODES],
    options: [
      { ...STOPPING, summary: 'a node that still answers, but has been told to stop' },
      toggle('rolling', 'also require a healthy cluster, unless a disk is low on space'),
    ],
  }),
  question('members < status.json', members, {
    summary: 'print the shard, host, client port and HTTP address of each member',
    details: 'It reads `status --json`. The HTTP address may be `off`.',
  }),
  question('left main 3 < status.json', left, {
    summary: 'exit with 0 if a node is no longer a member',
    details: 'It reads `status --json`. A cluster without shards is `main`.',
    arguments: [
      { name: 'SHARD', summary: 'the shard’s name', isRequired: true },
      { name: 'NODE', summary: 'the node’s id', isRequired: true },
    ],
  }),
  question('level min < status.json', level, {
    summary: 'print the lowest or the highest of the shards’ feature levels',
    details: 'It reads `status --json`.',
    arguments: [{ name: 'WHICH', summary: 'min or max', isRequired: true }],
  }),
  question('unused < readyz.json', unused, {
    summary: 'exit with 0 if a node waits for `holdfast init`, and so has no cluster',
    details: 'It reads the body of that node’s `/readyz`.',
  }),
  question('join < node.log', join, {
    summary: 'print the arguments of the `member` command that admit a waiting node',
    details: 'It reads that node’s log, and exits with 1 if the node has not asked to join.',
  }),
];
