/** The command line of `npm run bench`: every profile has its name, wrong words are refused. */
import t from 'tap';
import { helpText } from '../../../loadtest/help.js';
import { type BenchOptions, loadFlags, parseBench } from '../../../loadtest/options.js';
import { slicesOf } from '../../../loadtest/peers/systems.js';
import { PROFILES } from '../../../loadtest/profiles/presets.js';
import { retentionCheck } from '../../../loadtest/profiles/run-http.js';
import { EXIT_USAGE, UsageError } from '../../../loadtest/usage-error.js';
import { matchExactly } from '../../repo/match-exactly.js';

function refused(words: readonly string[]): number {
  try {
    parseBench(words);
  } catch (error) {
    if (error instanceof UsageError) return error.status;
    throw error;
  }
  return 0;
}

t.test('every profile is in the help, and is taken', async (t) => {
  const help = helpText();
  for (const name of Object.keys(PROFILES)) {
    const line = help.split('\n').find((each) => each.startsWith(`  ${name} `)) ?? '';
    t.not(line, '', name);
    const status = refused(['--profile', name]);
    t.equal(status, 0, name);
  }
});

t.test('options of the other loop kind and invalid numbers are refused', async (t) => {
  for (const words of [
    ['--profile', 'none'],
    ['--profile', 'headline', '--rate', '100'],
    ['--profile', 'open-loop', '--inflight', '100'],
    ['--duration', '0'],
    ['--duration', 'long'],
    ['--connections', '1.5'],
    ['--unknown'],
    ['--profile', 'constructor'],
    ['--duration', 'Infinity'],
    ['--rounds', '0'],
    ['--profile', 'interview', '--rate', 'half'],
    ['--profile', 'connections', '--inflight', '4'],
    ['--profile', 'connections', '--endpoints', '127.0.0.1:7401'],
    ['--profile', 'peers', '--against', 'HEAD'],
    ['--profile', 'open-loop', '--rate', 'half', '--against', 'HEAD'],
    ['--profile', 'http', '--http-engine', 'both', '--against', 'HEAD'],
    ['--systems', 'raw'],
    ['--slices'],
    ['--slices', '--against', 'HEAD', '--profile', 'failover'],
    ['--slices', '--against', 'HEAD', '--duration', '6'],
    ['--build', 'HEAD'],
    ['--build', 'HEAD', '--profile', 'open-loop', '--against', 'HEAD'],
    ['--io-threads', '17'],
    ...['0', '0.5', '51'].map((ms) => ['--flush-delay', ms]),
    ['--flush-delay', '1', '--profile', 'peers'],
    ['--flush-delay', '1', '--against', 'HEAD'],
    ['--flush-delay', '1', '--endpoints', '127.0.0.1:7401'],
    ['--warm-up', '5', '--against', 'HEAD'],
    ['--setting', 'constructor=1'],
    ['--setting', 'resultRetentionMs=1'],
    ['--rates', '1000'],
    ['--profile', 'load-curve', '--rates', '1000,'],
    ['--profile', 'load-curve', '--nodes', '2'],
    ...['', 'etcd', 'raw,consul', 'raw:0', 'raw:', 'raw:1e3', 'raw:99999'].map((list) => {
      return ['--profile', 'peers', '--systems', list];
    }),
    ['--snapshot-entries', '100', '--endpoints', '127.0.0.1:7401'],
    ['--profile', 'failover', '--endpoints', '127.0.0.1:7401'],
  ]) {
    t.equal(refused(words), EXIT_USAGE, words.join(' '));
  }
});

t.test('what is given wins over the default of the profile', async (t) => {
  const parsed = parseBench(['--profile', 'open-loop', '--rate', '1000', '--duration', '2.5']);
  if (parsed.kind !== 'run') throw new Error(parsed.kind);
  t.equal(parsed.options.rate, 1_000);
  t.equal(parsed.options.durationS, 2.5);
  t.equal(parsed.options.connections, PROFILES['open-loop']?.connections);
  t.equal(parsed.options.inflight, null);
});

function optionsOf(line: string): BenchOptions {
  const parsed = parseBench(line.split(' '));
  if (parsed.kind !== 'run') throw new Error(parsed.kind);
  return parsed.options;
}

t.test('the earlier names of flags still work, and --against takes five rounds', async (t) => {
  matchExactly(t, optionsOf('--repeats 3 --plot a.html'), { rounds: 3, html: 'a.html' });
  t.equal(optionsOf('--against HEAD').rounds, 5);
});

t.test('another build is given the flags of the load and no others', async (t) => {
  const load = '--profile interview --duration 2 --connections 3 --rate 900 --snapshot-entries 50';
  const options = optionsOf(`${load} --json a --keep b --against c --rounds 2 --io-threads 2`);
  t.equal(loadFlags(options).join(' '), load);
});

t.test('an HTTP load outlasts its stored results by default, or the report says so', async (t) => {
  const short = 'http --duration 5';
  const lines = ['http', short, `${short} --setting resultRetentionMs=1000`];
  const checks = lines.map((line) => retentionCheck(optionsOf(`--profile ${line}`)).isKept);
  t.strictSame(checks, [true, null, true]);
});

t.test('--systems chooses systems and numbers in flight', async (t) => {
  const { systems } = optionsOf('--profile peers --systems etcd3:9:4,client');
  t.strictSame(
    slicesOf(systems, 500).map(({ key, inflight }) => `${key} ${inflight}`),
    ['client 1', 'client 500', 'client 2048', 'etcd3 4', 'etcd3 9'],
  );
});
