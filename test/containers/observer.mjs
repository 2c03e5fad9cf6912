// Runs in a pod. It holds a lease of 10 s, and takes another lock five times a second. It prints
// `trouble` for each lost lease and failed call, and `turn` with the longest pause of each second.
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '/opt/holdfast/dist/client/index.js';

const say = (text) => process.stdout.write(`${text} at ${new Date().toISOString()}\n`);
const client = await connect({
  endpoints: ['holdfast.holdfast.svc:7401'],
  tls: { ca: readFileSync('/files/ca.crt') },
  authToken: readFileSync('/files/worker.token', 'utf8').trim(),
});
// The export keeps a reference. The client warns of a lease that nothing refers to.
export const lease = await client.acquire(`jobs/held-${Date.now()}`, { ttlMs: 10_000 });
lease.signal.addEventListener('abort', () => say('trouble: the lease is lost'));

let lastMs = performance.now();
let pauseMs = 0;
for (let turn = 1; ; turn += 1) {
  try {
    await client.withLock(`jobs/turn-${turn}`, () => undefined);
    pauseMs = Math.max(pauseMs, performance.now() - lastMs);
    lastMs = performance.now();
    if (turn % 5 === 0) {
      say(`turn ${Math.round(pauseMs)}`);
      pauseMs = 0;
    }
  } catch (error) {
    say(`trouble: ${error.code} ${error.message}`);
  }
  await sleep(200);
}
