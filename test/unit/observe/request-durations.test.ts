/** The histogram of HTTP requests, compared with that of prom-client. */
import { Histogram, Registry } from 'prom-client';
import t from 'tap';
import { readFamilies } from '../../../src/observe/metrics.js';
import { REQUEST_DURATIONS, RequestDurations } from '../../../src/observe/request-durations.js';

t.test('request durations have the text that the library’s histogram gives them', async (t) => {
  const [expected, actual] = [new Registry(), new Registry()];
  const library = new Histogram({
    name: REQUEST_DURATIONS.name,
    help: REQUEST_DURATIONS.help,
    labelNames: ['route', 'status'],
    buckets: [0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10, 60],
    registers: [expected],
  });
  const durations = new RequestDurations();
  for (let at = 0; at < 126; at += 1) {
    const [route, status] = [at % 2 ? 'release' : 'acquire', [200, 409, 0][at % 3]!];
    // Sums of these powers of two are exact in either unit.
    const seconds = 2 ** ((at % 19) - 12);
    library.observe({ route, status }, seconds);
    durations.observe(route, status, seconds);
  }
  actual.registerMetric(readFamilies([REQUEST_DURATIONS], durations)[0]!);
  t.equal(await actual.metrics(), await expected.metrics());
});
