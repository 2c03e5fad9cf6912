import t from 'tap';
import { parseServeOptions } from './serve-arguments.js';

const ticks = (heartbeatMs?: string, electionTimeoutMs?: string): number[] => {
  const flags = { data: 'data', heartbeatMs, electionTimeoutMs };
  const { heartbeatTicks, electionTicks } = parseServeOptions(flags).timers;
  return [heartbeatTicks, electionTicks];
};

t.test('an unset timer is adjusted to the other one only as far as needed', (t) => {
  t.strictSame(ticks(), [5, 30]);
  t.strictSame(ticks('100', '1000'), [10, 100]);
  t.strictSame(ticks('20'), [2, 30]);
  t.strictSame(ticks('200'), [20, 100]);
  t.strictSame(ticks(undefined, '5000'), [5, 500]);
  t.strictSame(ticks(undefined, '100'), [2, 10]);
  t.strictSame(ticks('21', '301'), [3, 31], 'rounded up to ticks');
  t.end();
});

t.test('timers that cannot work are refused with the allowed range', (t) => {
  t.strictSame(ticks('100ms', '1s'), ticks('100', '1000'));
  t.throws(() => ticks('100', '300'), /at least 5 times --heartbeat-ms, 500, not 300/);
  for (const text of ['0', '501', '1.5', '-1', '']) t.throws(() => ticks(text), /10 to 500/);
  for (const text of ['3', '60001', '2m']) t.throws(() => ticks(undefined, text), /50 to 60000/);
  t.end();
});
