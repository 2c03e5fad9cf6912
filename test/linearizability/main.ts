/** `npm run linearizability`: see USAGE, and "Outside checkers" in docs/internals/testing.md. */
import { messageOf } from '../../src/collections/error-message.js';
import { parseFlags } from '../chaos/flags.js';
import { LANES_MAX } from '../chaos/real-faults.js';
import { runLinearizability } from './run.js';

const USAGE = `usage: npm run linearizability -- [OPTION…]
  --minutes M     how long faults are injected (default: 1); a shorter run must still
                  have the grants and faults of one minute
  --shards        two shards with TLS and authentication, between which names move; without
                  it, five nodes take frequent snapshots, and are replaced one by one
  --seed S        chooses the faults, but not their timing (default: random)
  --overlap N     up to N faults at once, from 1 to ${LANES_MAX} (default: ${LANES_MAX})
  --io-threads N  the I/O threads of each node (default: auto)
It needs root, ip, a C compiler and Go 1.26. It exits with 0 if Porcupine accepted every history of
a run with enough grants and faults, with 64 for a wrong option, and otherwise with 1.`;

const { plan, switches } = parseFlags(USAGE, ['shards'], LANES_MAX);
const hasShards = switches.has('shards');
const problems = await runLinearizability({ ...plan, hasShards, hasLogLife: !hasShards }).catch(
  (error: unknown) => [messageOf(error)],
);
for (const problem of problems) plan.say(`FAILED: ${problem}`);
if (problems.length === 0) plan.say('passed');
process.exitCode = problems.length === 0 ? 0 : 1;
