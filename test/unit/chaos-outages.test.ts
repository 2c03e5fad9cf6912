import t from 'tap';
import { Outages } from '../chaos/outages.js';

t.test('the report names the faults that overlap the longest outage, and no others', (t) => {
  let nowMs = 0;
  const outages = new Outages(() => nowMs);
  const at = <T>(ms: number, step: () => T): T => {
    nowMs = ms;
    return step();
  };
  const fault = (name: string, fromMs: number) => at(fromMs, () => outages.onFault(name));
  const serve = (ms: number) => at(ms, () => outages.onAcknowledged());
  at(900, fault('before', 100));
  serve(1_000);
  const endFirst = fault('first', 1_050);
  serve(1_200);
  at(3_200, endFirst);
  at(5_000, fault('second', 4_000));
  serve(6_200);
  fault('after', 6_300);
  serve(6_800);
  t.strictSame(outages.report(), [
    'without service: 6.6 s in gaps of 250 ms or more, longest 5000 ms',
    'faults within the longest outage, timed from its start:',
    '  first: from -0.1 s to 2.0 s',
    '  second: from 2.8 s to 3.8 s',
  ]);
  t.end();
});
