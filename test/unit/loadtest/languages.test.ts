/** The parts of the `languages` profile that need neither Python, Go nor etcd. */
import t from 'tap';
import { requirePrograms } from '../../../loadtest/languages/programs.js';
import { requestsIn, requestsPerInterval } from '../../../loadtest/languages/renewals.js';
import { WorkerLoad } from '../../../loadtest/languages/worker-load.js';
import { parseBench } from '../../../loadtest/options.js';
import { LANGUAGE_FIELDS, resultOf } from './made-up-rounds.js';

t.test('missing programs are named with the advice on how to get them', async (t) => {
  const installed = { 'etcd: build it': null, python3: 'Python 3', 'Go: install it': null };
  t.throws(
    () => requirePrograms(installed),
    /installed\.\n {2}etcd: build it\n {2}Go: install it$/,
  );
  t.strictSame(requirePrograms({ python3: 'Python 3' }), ['Python 3']);
});

t.test('flags that would change only one side are refused', async (t) => {
  for (const flag of ['--connections', '--inflight', '--nodes', '--against', '--endpoints']) {
    t.throws(() => parseBench(['--profile', 'languages', flag, '1']), new RegExp(`^${flag}: `));
  }
});

t.test('renewals of sessions and leases both count', async (t) => {
  const routes = ['session-renew', 'renew', 'session-leases'];
  const lines = routes.map((route, at) => {
    return `holdfast_http_request_duration_seconds_count{route="${route}",status="200"} ${2 ** at}`;
  });
  t.strictSame(requestsIn(lines.join('\n')), { renewals: 3, others: 4 });
});

t.test('the count per interval does not depend on when the client renews', async (t) => {
  const count = async (everyMs: number, startMs: number): Promise<number> => {
    let nowMs = startMs;
    const read = async () => ({ renewals: Math.floor(nowMs / everyMs), others: 0 });
    const wait = async (ms: number): Promise<void> => {
      nowMs += ms;
    };
    return (await requestsPerInterval(read, wait)).renewals;
  };
  for (const startMs of [0, 480, 989]) {
    const counts = [990, 1_010, 500, 1, Infinity].map((everyMs) => count(everyMs, startMs));
    t.strictSame(await Promise.all(counts), [1, 1, 2, 1_000, 0]);
  }
});

t.test('a worker is read to its end, and its failure ends the run', async (t) => {
  const loadOf = (script: string): WorkerLoad => {
    const command = ['sh', '-c', script];
    return new WorkerLoad({ title: 'sh', command, endpoints: [], callers: 1, ttlS: 1 });
  };
  const load = loadOf('echo acquire 1000; cat; echo release 1000; echo noise');
  load.meter.isRecording = true;
  await load.open();
  await load.stop();
  t.strictSame([load.meter.operations, load.meter.errors], [2, 1]);
  await t.rejects(loadOf('exit 3').open(), /the worker failed \(exit code 3\)/);
  const losing = loadOf('echo acquire 1000; cat; exit 1');
  await losing.open();
  await t.rejects(losing.stop(), /the worker failed \(exit code 1\)/);
});

t.test('a run reports both rates, their ratio and the requests of a holder', async (t) => {
  const { measures } = resultOf('--profile languages', [LANGUAGE_FIELDS]).report;
  const names = ['go_64_on_holdfast', 'go_64_on_etcd', 'python_1_over_etcd', 'go_renewals'];
  t.strictSame(
    names.map((name) => measures[name]?.median),
    [1_920, 1_280, 1.5, 2],
  );
});
