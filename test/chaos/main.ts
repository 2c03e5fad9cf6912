/** `npm run chaos`: injects faults into real nodes. Exits with 0 only if nothing was violated. */
import { runChaos } from './chaos-run.js';
import { failUsage, parseFlags } from './flags.js';
import { runPausedClients } from './paused-clients.js';

const USAGE = `usage: npm run chaos -- [OPTION…]
  --minutes M       how long faults are injected (default: 1)
  --seed S          chooses the faults, but not their timing (default: random)
  --overlap N       up to N faults at once, from 1 to 3 (default: 1)
  --io-threads N    the I/O threads of each node (default: auto)
and at most one of:
  --log-life        frequent snapshots and transfers of leadership; every node is replaced
  --shards          two shards with TLS and authentication, between which names move
  --paused-clients  clients are paused beyond their TTL while they update a guarded counter`;

const FORMS = ['log-life', 'shards', 'paused-clients'];
const { plan, switches } = parseFlags(USAGE, FORMS, 1);
if (switches.size > 1) failUsage(`give only one of --${[...switches].join(' and --')}`, USAGE);
if (switches.has('paused-clients') && plan.overlap > 1) {
  failUsage('--paused-clients has no faults that overlap', USAGE);
}
const run = switches.has('paused-clients') ? runPausedClients : runChaos;
const form = { hasLogLife: switches.has('log-life'), hasShards: switches.has('shards') };
process.exitCode = await run({ ...plan, ...form });
