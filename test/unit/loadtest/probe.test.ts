/** The probe that runs beside a round of the benchmark. */

import { readFileSync } from 'node:fs';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { Probe } from '../../../loadtest/meters/probe.js';
import { waitFor } from '../../cluster/harness/wait-for.js';

const skip = process.platform !== 'linux' && 'needs /proc';

t.test('it reports a time in which it could not run', { skip }, async (t) => {
  const probe = await Probe.start();
  const status = () => readFileSync(`/proc/${probe.child.pid}/status`, 'latin1');
  await probe.during(async () => {
    probe.child.kill('SIGSTOP');
    await waitFor('the stop', () => status().includes('(stopped)'));
    await sleep(200);
    probe.child.kill('SIGCONT');
  });
  const { longest_stall_ms, stalled_ms, crc32_mib_per_second } = probe.reading!;
  t.ok(longest_stall_ms >= 150 && stalled_ms >= longest_stall_ms, `${longest_stall_ms} ms`);
  t.ok(crc32_mib_per_second > 0);
});

t.test('it can be read before, within and after the recorded time', { skip }, async (t) => {
  const probe = await Probe.start();
  const reads = [probe.read()];
  const round = probe.during(async () => {
    // This read is asked after the last one of `during`, whose answer ends the process.
    setImmediate(() => reads.push(probe.read()));
  });
  reads.push(probe.read());
  await round;
  await nextTurn();
  t.strictSame(await probe.read(), probe.reading);
  const speeds = (await Promise.all(reads)).map((each) => each.crc32_mib_per_second > 0);
  t.strictSame(speeds, [true, true, true]);
});

t.test('a round that fails still has its reading', { skip }, async (t) => {
  const probe = await Probe.start();
  const round = probe.during(() => Promise.reject(new Error('a node is gone')));
  await t.rejects(round, /a node is gone/);
  t.ok((await probe.read()).crc32_mib_per_second > 0);
});

t.test('a probe that has ended fails its round', { skip }, async (t) => {
  const probe = await Probe.start();
  const round = probe.during(async () => {
    probe.child.kill('SIGKILL');
    // The event loop must not run, so that the next message is written to a closed channel.
    const status = () => readFileSync(`/proc/${probe.child.pid}/status`, 'latin1');
    while (!/\(zombie\).*^Threads:\s+1$/ms.test(status()));
  });
  await t.rejects(round, /the probe of the machine has ended/);
  t.equal(probe.reading, null);
});
