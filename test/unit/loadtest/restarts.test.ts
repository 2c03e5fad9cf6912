/** A load that starts anew carries nothing over from before. */
import { once } from 'node:events';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { Hot } from '../../../loadtest/loads/hot.js';
import { plainCaller } from '../../../loadtest/loads/http-callers.js';
import { connectionsOf, HttpLoad } from '../../../loadtest/loads/http-load.js';
import type { Load } from '../../../loadtest/loads/load.js';
import { OpenLoop } from '../../../loadtest/loads/open-loop.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { servedReplica } from './served-replica.js';

const leader = await servedReplica();
t.teardown(() => leader.close());
const common = { leader, connections: 1, sessionTtlMs: 600_000 };

async function recordAndStop(load: Load): Promise<void> {
  const wanted = load.meter.operations + 50;
  load.meter.isRecording = true;
  while (load.meter.operations < wanted) await setImmediate();
  await load.stop();
}

/** Starts an open loop, and stalls it for longer than its virtual clients can make up. */
async function stalledOpenLoop(): Promise<OpenLoop> {
  const rates = { acquiresPerSecond: 50_000, renewalsPerSecond: 0 };
  const load = new OpenLoop({
    ...common,
    ...rates,
    sessions: 1,
    names: 50_000,
    held: 0,
    churning: 4_096,
  });
  await load.open();
  load.start();
  // At least 10,000 fall due. The session admits 1,024 acquires, and 2,048 leases are held.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 101);
  return load;
}

function holdersOf({ meter: { answered } }: Load): number {
  return Number(answered[CommandKind.Acquire]) - Number(answered[CommandKind.Release]);
}

t.test('an open loop drops and counts its backlog, and keeps its holders', async (t) => {
  const load = await stalledOpenLoop();
  const beganMs = performance.now();
  t.ok((await load.dropBacklog()) >= 10_000 - 1_024 - 2_048);
  t.equal(holdersOf(load), 2_048);
  await recordAndStop(load);
  t.ok(load.meter.total().maxMs <= 1.01 * (performance.now() - beganMs), 'none was due earlier');
  await load.close();
  t.equal(load.meter.errors, 0);
});

t.test('a ramp ends as the warm-up will, so that the nodes meet that pause early', async (t) => {
  const load = await stalledOpenLoop();
  const drops = t.capture(load, 'dropBacklog', load.dropBacklog);
  await load.ramp(10);
  t.equal(drops().length, 1);
  t.equal(holdersOf(load), 2_048);
  await load.stop();
  await load.close();
});

t.test('the hot lock and HTTP stop with every request answered, and start again', async (t) => {
  let token = 0;
  const server = http.createServer((_, response) => {
    token += 1;
    response.end(JSON.stringify({ lease_id: 'a', fencing_token: token, released: true }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  const overHttp = new HttpLoad(
    [`127.0.0.1:${(server.address() as AddressInfo).port}`],
    4,
    connectionsOf(plainCaller),
  );
  for (const load of [new Hot({ ...common, waiters: 3 }), overHttp]) {
    await load.open();
    for (let slice = 0; slice < 2; slice += 1) {
      load.start();
      await recordAndStop(load);
      t.strictSame(load.meter.answered, load.meter.sent);
    }
    await load.close();
    t.equal(load.meter.errors, 0);
  }
  t.equal(overHttp.faults, 0);
});
