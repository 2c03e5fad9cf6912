/**
 * `holdfast elect NAME [VALUE]`: campaigns and leads until stopped, or observes the election. If
 * the lease is lost, it exits with the code for a lost lease.
 */
import type { Client } from '../../client/client.js';
import type { LeaderView } from '../../client/index.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { parseWait } from '../../ops/terminal/duration.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { defaulted, TIME, toggle } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { setCutShortStatus, stopSignal } from '../../ops/terminal/shutdown.js';
import { follow } from './watch.js';

const WAIT = defaulted(
  'wait',
  { ...TIME, parse: parseWait },
  '1h',
  'how long to wait for leadership, at most 1h, or forever',
);
const TTL = defaulted(
  'ttl',
  TIME,
  '10s',
  'how long a leader that stops renewing keeps its leadership',
);

function printLeader(input: CommandInput, name: string, view: LeaderView): void {
  if (view.type === 'no-leader') {
    input.output.result({ election: name, leader: null }, [`${name}  nobody leads`]);
    return;
  }
  const leader = { value: view.value, fencing_token: view.token };
  const message = `${name}  ${view.value ?? 'somebody'} leads with token ${view.token}`;
  input.output.result({ election: name, leader }, [message]);
}

async function watchLeaders(input: CommandInput, client: Client, name: string): Promise<void> {
  for await (const view of client.observe(name, { signal: stopSignal() }))
    printLeader(input, name, view);
}

async function lead(
  input: CommandInput,
  client: Client,
  name: string,
  value: string,
): Promise<number> {
  const signal = stopSignal();
  const waitMs = WAIT.read(input);
  const ttlMs = TTL.read(input);
  await using leadership = await client.elect(name, value, { waitMs, ttlMs, signal });
  setCutShortStatus(ExitCode.Ok);
  printLeader(input, name, { type: 'leader', token: leadership.token, value });
  await new Promise<void>((resolve) => {
    for (const each of [signal, leadership.signal]) {
      if (each.aborted) resolve();
      else each.addEventListener('abort', () => resolve(), { once: true });
    }
  });
  if (!leadership.signal.aborted) return ExitCode.Ok;
  throw leadership.signal.reason;
}

async function run(input: CommandInput): Promise<number> {
  const [name = '', value] = input.args;
  const observes = input.flag('observe');
  if (observes === (value !== undefined)) {
    throw new OptionError('VALUE', 'give a value to campaign with, or --observe, and not both');
  }
  if (value === undefined) {
    return follow(input, 'node', (client) => watchLeaders(input, client, name));
  }
  const signal = stopSignal();
  // A candidate that is stopped before it leads has not succeeded.
  setCutShortStatus(ExitCode.Refused);
  const { withClient } = await import('../../ops/cluster/client-holder.js');
  const work = (client: Client): Promise<number> => lead(input, client, name, value);
  const standby = Number.isFinite(WAIT.read(input)) ? undefined : input.output;
  return withClient(readClusterOptions(input), 'leader', work, signal, standby);
}

export const electCommand: CommandSpec = {
  path: ['elect'],
  scope: 'owner',
  summary: 'campaign and lead until interrupted, or observe who leads',
  details:
    'An election is a lock with the same name, and its holder is the leader. The command prints ' +
    'a line when it becomes leader, and releases the lock on a signal. With --observe it prints ' +
    'a line at every change, including when there is no leader.',
  arguments: [
    { name: 'NAME', summary: 'the election', isRequired: true },
    { name: 'VALUE', summary: 'what observers see, such as an address', isRequired: false },
  ],
  options: [
    toggle('observe', 'print the leader instead of campaigning'),
    WAIT,
    TTL,
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    { args: 'elect primary 10.0.0.7:5432', description: 'lead until Ctrl-C' },
    {
      args: 'elect primary 10.0.0.8:5432 --wait forever',
      description: 'stand by for as long as it takes, also through an outage',
    },
    { args: 'elect primary --observe', description: 'print the leader now and at every change' },
  ],
  run,
};
