/** The times of a history query, as people type them. */
import t from 'tap';
import { type GivenTimes, readRange } from '../../../src/views/history/time-range.js';

const zone = process.env['TZ'];
t.before(() => {
  process.env['TZ'] = 'Europe/Berlin';
});
t.teardown(() => {
  if (zone === undefined) delete process.env['TZ'];
  else process.env['TZ'] = zone;
});

/** It is 10:30 in Berlin. */
function rangeOf(given: GivenTimes, isUtc = false, now = '2027-01-08T09:30:00Z'): string {
  try {
    const { sinceMs, untilMs } = readRange(given, { nowMs: Date.parse(now), isUtc });
    const text = (ms: number) => new Date(ms).toJSON().slice(5, -1).replace('.000', '');
    return `${text(sinceMs)} ${untilMs === null ? 'now' : `+${untilMs - sinceMs}`}`;
  } catch (error) {
    return (error as Error).message;
  }
}

const MOMENTS: Record<string, string[]> = {
  '01-08T02:12:00 +59999': [
    ...['03:12', '3:12', ' 03:12 ', '3:12am', '3:12 AM', 'today 03:12', '02:12Z', '02:12 UTC'],
    ...[
      '2027-01-08 03:12',
      '2027-01-08T03:12',
      '2027/1/8 3:12',
      '20270108T0312',
      '2027-01-08T04:12+02:00',
    ],
    ...['2027-01-07T21:12-0500', '2027-01-08\u00a003:12', '2027-01-08 07:42 +05:30'],
  ],
  '01-08T02:12:07 +999': ['03:12:07', '2027-01-08T02:12:07Z', '1799374327', '@1799374327'],
  '01-08T02:12:07.250 +0': ['03:12:07.25', '2027-01-08T02:12:07.250999Z', '1799374327250'],
  '01-07T22:00:00 +59999': ['23:00', 'yesterday 23:00', '11:00pm'],
  '01-07T14:00:00 +3599999': ['3pm', '3 pm'],
  '01-06T23:00:00 +86399999': ['yesterday', '2027-01-07', '20270107'],
  '01-08T07:30:00 +0': ['2h', '-2h', '2h ago', '120m', '1h60m', '2H', '2 h'],
  '01-08T09:30:00 +0': ['now'],
};

t.test('a moment stands for as much as it leaves open', async (t) => {
  for (const [range, forms] of Object.entries(MOMENTS)) {
    for (const at of forms) t.equal(rangeOf({ at }), range, at);
  }
  t.equal(rangeOf({ at: '03:12' }, true), '01-08T03:12:00 +59999');
});

t.test('a range has defaults, and a time of day at its end follows its start', async (t) => {
  t.equal(rangeOf({}), '01-08T08:30:00 now');
  t.equal(rangeOf({ since: '2h' }), '01-08T07:30:00 now');
  t.equal(rangeOf({ until: '2h' }), '01-08T06:30:00 +3600000');
  t.equal(rangeOf({ since: '23:00', until: '01:00' }), '01-07T22:00:00 +7259999');
  t.equal(rangeOf({ since: '10:00', until: '11:00' }), '01-08T09:00:00 +3659999');
  t.equal(rangeOf({ since: '2027-01-02 03:00', until: '03:10' }), '01-02T02:00:00 +659999');
});

t.test('a time that occurs twice covers both, and one that is skipped is refused', async (t) => {
  t.equal(rangeOf({ at: '2026-10-25 02:30' }), '10-25T00:30:00 +3659999');
  t.equal(rangeOf({ at: '2026-10-25' }), '10-24T22:00:00 +89999999');
  t.match(rangeOf({ at: '2026-03-29 02:30' }), /a time that exists/);
});

t.test('what could mean several things, or nothing, is refused', async (t) => {
  const wrong = [
    '',
    '0312',
    '3',
    '25:00',
    '03:60',
    '13pm',
    '2027-02-30',
    '2027-01',
    '01/08/2027',
    'z',
    'monday',
    '03:12 CET',
    'NaN',
  ];
  for (const at of wrong)
    t.match(rangeOf({ at }), /cannot be read as a time that exists; give a time such as/, at);
  t.match(rangeOf({ at: 1_799_374_327 }), /looks like seconds/);
  t.match(rangeOf({ at: '2027-01-09' }), /in the future/);
  t.match(rangeOf({ since: '1h', until: '2h' }), /end before it begins/);
  t.match(rangeOf({ at: '1h', since: '2h' }), /either a moment/);
});
