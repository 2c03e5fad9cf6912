/** The round trip of a link between nodes, and that of a node to a majority. */
import t from 'tap';
import { quorumRoundTripMs, RoundTrips } from '../../../src/net/peers/round-trips.js';

t.test('a link counts as slow after five slow probes in a row', async (t) => {
  const trips = new RoundTrips();
  const seen = [1, 200, 200, 200, 200, 200, 2].map((ms, second) => {
    trips.onSent(1_000 * second);
    trips.onAnswered(1_000 * second + ms);
    return trips.recentMs;
  });
  t.strictSame(seen, [1, 1, 1, 1, 1, 200, 2]);
});

t.test('an answer belongs to the oldest open probe, if there is one', async (t) => {
  const trips = new RoundTrips();
  trips.onAnswered(0);
  trips.onSent(0);
  trips.onSent(1_000);
  trips.onAnswered(1_200);
  t.equal(trips.recentMs, 1_200);
});

t.test('the slowest voter of the nearest majority decides', async (t) => {
  const links = new Map([200, 3, 100, 1].map((ms, at) => [at + 2, ms]));
  t.equal(quorumRoundTripMs(1, [1, 2, 3, 4, 5], links), 3, 'a slow minority does not count');
  t.equal(quorumRoundTripMs(1, [1, 2, 3, 4], links), 100, 'nor does a near learner');
  t.equal(quorumRoundTripMs(1, [1, 2, 3, 8, 9], links), 200, 'two voters are down');
  t.equal(quorumRoundTripMs(1, [1, 2, 7, 8, 9], links), null, 'three are down');
  t.equal(quorumRoundTripMs(1, [2, 3, 4], links), null, 'a learner cannot lead');
  t.equal(quorumRoundTripMs(1, [1], links), 0);
});
