/** The histogram of HTTP request durations, by route and status. */
import { Buckets } from '../collections/buckets.js';
import { MS_PER_S } from '../collections/units.js';
import { type Family, histogram, type Sample } from './families.js';

const BOUNDS_MS = [0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 10_000, 60_000];

export class RequestDurations {
  /** In the order of their first observation. */
  readonly samples: Sample<Buckets>[] = [];
  private readonly byRoute = new Map<string, Map<number, Buckets>>();

  observe(route: string, status: number, seconds: number): void {
    const buckets = this.byRoute.get(route)?.get(status) ?? this.add(route, status);
    buckets.observe(seconds * MS_PER_S);
  }

  private add(route: string, status: number): Buckets {
    const buckets = new Buckets(BOUNDS_MS);
    const byStatus = this.byRoute.get(route) ?? new Map<number, Buckets>();
    this.byRoute.set(route, byStatus.set(status, buckets));
    this.samples.push({ labels: { route, status }, value: buckets });
    return buckets;
  }
}

const FAMILY = histogram<RequestDurations>(
  'holdfast_http_request_duration_seconds',
  'Time from an HTTP request to its answer, long polls included; status 0: hung up.',
  ({ samples }) => samples,
);

/** In this metric `le` is the first label. Scripts that match the text may rely on that. */
function withBoundFirst(sample: Sample): Sample {
  const { le } = sample.labels;
  return le === undefined ? sample : { ...sample, labels: { le, ...sample.labels } };
}

export const REQUEST_DURATIONS: Family<RequestDurations> = {
  ...FAMILY,
  read: (durations) => FAMILY.read(durations).map(withBoundFirst),
};
