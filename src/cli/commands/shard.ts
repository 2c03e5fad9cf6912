/** `holdfast shard …`: adds and removes shards, moves names between them, and shows the map. */
import {
  type ArgumentSpec,
  CLUSTER_OPTIONS,
  type CommandSpec,
  SHARD_OPTION,
} from '../../ops/terminal/command.js';
import { anyText, FILE, optional, repeated, TIME, toggle } from '../../ops/terminal/flag-rows.js';
import { CHANGE_OPTIONS } from '../access/access-command.js';
import { TRUST_ESTIMATE } from '../grace-text.js';
import { LONG_TIMEOUT, MOVE_FLAGS, REJOIN_FLOOR } from '../shards/flags.js';

const ADDRESSES = anyText('HOST:PORT,…');
const NAME: ArgumentSpec = { name: 'NAME', summary: 'the name of the shard', isRequired: true };
const READING = CLUSTER_OPTIONS.filter((option) => option !== SHARD_OPTION);
const CHANGING = [
  toggle('dry-run', 'run the checks and show the plan, but change nothing'),
  ...CHANGE_OPTIONS.filter((option) => option !== SHARD_OPTION),
];
const WAITING = CHANGING.filter(({ name }) => name !== LONG_TIMEOUT.name);
const YES = toggle('yes', 'do not ask for confirmation');
const JOIN_TOKEN = repeated(
  'join-token-file',
  FILE,
  'an administrator’s token for a cluster that does not accept your own yet; may be repeated',
);

export const shardCommands: readonly CommandSpec[] = [
  {
    path: ['shard', 'add'],
    scope: 'all',
    summary: 'add a running cluster that has never granted a lock as a new shard',
    details:
      'Every shard must answer. The configuration of main replaces that of the new cluster. The ' +
      'shard owns no names until you move some. See docs/operations/sharding.md.',
    arguments: [NAME],
    options: [
      optional('at', ADDRESSES, 'client addresses of the new cluster'),
      optional('http', ADDRESSES, 'its HTTP addresses', 'each member’s host with its HTTP port'),
      JOIN_TOKEN,
      ...CHANGING,
    ],
    examples: [
      { args: 'shard add eu --at 10.1.0.1:7401,10.1.0.2:7401', description: 'a second region' },
    ],
    run: async (input) => (await import('../shards/changes.js')).add(input),
  },
  {
    path: ['shard', 'move'],
    scope: 'all',
    summary: 'move the names under a prefix to one shard, or spread them over several',
    details:
      'Only slots without a holder, waiter or delay move, so no lease ends. The command repeats ' +
      'until all have moved. At the timeout or on a signal it finishes its step, names locks ' +
      'that are in use, and exits with 1. Run it again to continue, or move back to undo it.',
    arguments: [{ name: 'PREFIX', summary: "a prefix; '' for every lock", isRequired: true }],
    options: [...Object.values(MOVE_FLAGS), YES, ...WAITING],
    examples: [
      { args: "shard move '' --to main,s1", description: 'spread all names by hash' },
      { args: 'shard move eu/ --to eu --atomic --pause 5s', description: 'a home region' },
      { args: 'shard move jobs/ --to s1 --slots 655', description: 'one per cent, as a trial' },
    ],
    run: async (input) => (await import('../shards/move.js')).move(input),
  },
  {
    path: ['shard', 'list'],
    scope: 'all',
    summary: 'show each shard with its load, and who owns each prefix',
    details:
      'The rate is sampled for half a second. ' +
      'It names the records in which shards differ. Exits with 69 if a shard does not serve.',
    arguments: [],
    options: READING,
    examples: [{ args: 'shard list', description: 'the local cluster' }],
    run: async (input) => (await import('../shards/listing.js')).list(input),
  },
  {
    path: ['shard', 'which'],
    scope: 'all',
    summary: 'print the shard that owns a lock',
    details: 'With --json it adds the prefix, the slot and the epoch.',
    arguments: [{ name: 'NAME', summary: 'the lock', isRequired: true }],
    options: READING,
    examples: [{ args: 'shard which jobs/7', description: 'one name' }],
    run: async (input) => (await import('../shards/listing.js')).which(input),
  },
  {
    path: ['shard', 'set'],
    scope: 'all',
    summary: 'change the addresses that the layout has for a shard',
    details:
      'The layout follows the members by itself. Run this if clients reach the shard at ' +
      'other addresses than its members advertise, for example through a load balancer.',
    arguments: [NAME],
    options: [
      optional('at', ADDRESSES, 'its client addresses, of which one must answer'),
      optional('http', ADDRESSES, 'its HTTP addresses, as the nodes of other shards reach them'),
      ...CHANGING,
    ],
    examples: [
      { args: 'shard set eu --at 10.1.0.2:7401,10.1.0.3:7401', description: 'other addresses' },
    ],
    run: async (input) => (await import('../shards/changes.js')).set(input),
  },
  {
    path: ['shard', 'sync'],
    scope: 'all',
    summary: 'bring the map of every shard up to date',
    details:
      'This completes the step of an interrupted move, and updates a shard that was down. It is ' +
      'safe at any time. Shards pass changes of access and settings on by themselves, so ' +
      '--config-from is only for shards that have differed since 0.2.0. Exits with 69 if ' +
      'it missed a shard, and with 1 if the configurations differ and --config-from is not given.',
    arguments: [],
    options: [
      optional('config-from', anyText('SHARD'), 'also give all shards this one’s configuration'),
      toggle('allow-widening', 'let --config-from add access that a shard does not allow now'),
      toggle('rotate-secrets', 'replace the secrets with which the shards identify themselves'),
      JOIN_TOKEN,
      ...CHANGING,
    ],
    examples: [
      { args: 'shard sync', description: 'after an interrupted command' },
      { args: 'shard sync --config-from main', description: 'shards that differed at the upgrade' },
    ],
    run: async (input) => (await import('../shards/sync.js')).sync(input),
  },
  {
    path: ['shard', 'remove'],
    scope: 'all',
    summary: 'remove a shard that owns no slots',
    details: 'Every shard must answer. The shard’s number is never used again.',
    arguments: [NAME],
    options: [LONG_TIMEOUT, ...WAITING],
    examples: [{ args: 'shard remove eu', description: 'after its names were moved away' }],
    run: async (input) => (await import('../shards/changes.js')).remove(input),
  },
  {
    path: ['shard', 'rejoin'],
    scope: 'all',
    summary: 'let restored shards serve again',
    details:
      'Every shard must answer, and the old nodes of the restored ones must never run again. A ' +
      'restored shard gets the configuration and the map from the others, and then admits their ' +
      'credentials. From then on it grants nothing until the longest allowed lease has ended. ' +
      'With --trust-estimate, it waits only for the longest lease at any shard or in the backups.',
    arguments: [],
    options: [
      repeated('at', ADDRESSES, 'a restored shard that has new addresses; may be repeated'),
      optional(
        'grace',
        TIME,
        'grant no locks for at least this long, even with --trust-estimate; at most 24h',
      ),
      REJOIN_FLOOR,
      TRUST_ESTIMATE,
      JOIN_TOKEN,
      YES,
      ...CHANGING,
    ],
    examples: [
      { args: 'shard rejoin --at 10.2.0.1:7401', description: 'restored on new machines' },
    ],
    run: async (input) => (await import('../shards/changes.js')).rejoin(input),
  },
];
