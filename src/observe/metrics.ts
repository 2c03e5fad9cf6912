/**
 * Renders Prometheus metrics, and has those of the process and its HTTP port. The hot path only
 * increments numbers, which are read at each scrape.
 */

import { createRequire } from 'node:module';
import { getHeapStatistics } from 'node:v8';
import type { Metric, Registry as RegistryClass } from 'prom-client';
import { MS_PER_S, US_PER_S } from '../collections/units.js';
import { counter, type Family, gauge, labelled } from './families.js';
import { type DelayMetrics, LoopDelays } from './loop-delays.js';
import { OpenFileCount } from './open-file-count.js';
import { REQUEST_DURATIONS, RequestDurations } from './request-durations.js';

/** The package's index would also load its default metrics and OpenTelemetry, about 80 files. */
const Registry = createRequire(import.meta.url)(
  'prom-client/lib/registry.js',
) as typeof RegistryClass;

/** Open requests, event streams and WebSockets of the HTTP gateway. */
export interface GatewayMetrics {
  readonly calls: number;
  readonly streams: number;
  readonly sockets: number;
}

interface ProcessReadings extends GatewayMetrics, DelayMetrics, NodeJS.MemoryUsage {
  readonly batches: number;
  readonly batchItems: number;
  readonly sequences: number;
  readonly openFiles: number | null;
}

/** The C library's latest figures for this process, by state. Empty if it gives none. */
export const allocatorBytes = new Map<'used' | 'free' | 'mapped', number>();

function delay(name: string, help: string, key: keyof DelayMetrics): Family<ProcessReadings> {
  return gauge(`holdfast_event_loop_delay_${name}_seconds`, help, (now) => now[key] / MS_PER_S);
}

const PROCESS_METRICS: readonly Family<ProcessReadings>[] = [
  gauge(
    'holdfast_http_calls',
    'HTTP requests that were not answered yet, waits included.',
    (now) => now.calls,
  ),
  counter('holdfast_http_batches_total', 'HTTP batches that were run.', (now) => now.batches),
  counter(
    'holdfast_http_batch_items_total',
    'Items of those batches. Each also counts as a request of its own route.',
    (now) => now.batchItems,
  ),
  counter(
    'holdfast_http_sequences_total',
    'HTTP acquires with a sequence.',
    (now) => now.sequences,
  ),
  gauge('holdfast_http_streams', 'Streams of events over HTTP.', (now) => now.streams),
  gauge('holdfast_http_websockets', 'Open WebSockets.', (now) => now.sockets),
  gauge(
    'process_start_time_seconds',
    'Start of the process, in seconds of the wall clock since 1970.',
    () => performance.timeOrigin / MS_PER_S,
  ),
  counter('process_cpu_seconds_total', 'CPU time of the process.', () =>
    labelled('mode', Object.entries(process.cpuUsage()), US_PER_S),
  ),
  gauge('process_open_fds', 'Open files of the process, sockets included.', ({ openFiles }) =>
    openFiles === null ? [] : openFiles,
  ),
  delay('p50', 'Median delay of the event loop in the last minute.', 'medianMs'),
  delay('p99', '99th percentile of the event loop delay in the last minute.', 'p99Ms'),
  delay('max', 'Greatest delay in the last minute.', 'maxMs'),
  delay('scrape_max', 'Greatest delay since any scraper last asked.', 'maxSinceReadMs'),
  gauge('holdfast_resident_memory_bytes', 'Resident memory of the process.', (now) => now.rss),
  gauge('holdfast_heap_used_bytes', 'JavaScript heap in use.', (now) => now.heapUsed),
  gauge(
    'holdfast_heap_limit_bytes',
    'Heap at which the process ends.',
    () => getHeapStatistics().heap_size_limit,
  ),
  gauge(
    'holdfast_array_buffers_bytes',
    'Size of array buffers, written or not.',
    (now) => now.arrayBuffers,
  ),
  gauge(
    'holdfast_allocator_bytes',
    'Memory of glibc’s allocator, resident or not: `used` and `free` in its heaps, and large ' +
      'blocks that are `mapped` by themselves. Read every 20 s, with glibc 2.33 or later.',
    () => labelled('state', allocatorBytes),
  ),
];

/** Reads each family now. The results have the part of a metric that a registry uses. */
export function readFamilies<Source>(
  families: readonly Family<Source>[],
  source: Source,
): Metric[] {
  return families.map(({ name, help, type, read }) => {
    const values = read(source);
    return { name, get: () => ({ name, help, type, values }) } as unknown as Metric;
  });
}

export class Metrics {
  readonly loopDelays = new LoopDelays();
  private readonly requests = new RequestDurations();
  private readonly openFiles = new OpenFileCount();
  private batches = 0;
  private batchItems = 0;
  private sequences = 0;

  /** @param readNode called at each scrape */
  constructor(private readonly readNode: () => Metric[]) {}

  onAnswered(routeId: string, status: number, seconds: number): void {
    this.requests.observe(routeId, status, seconds);
  }

  onBatch(items: number): void {
    this.batches += 1;
    this.batchItems += items;
  }

  onSequence(): void {
    this.sequences += 1;
  }

  /** Everything as text, with its media type. */
  async read(gateway: GatewayMetrics): Promise<{ readonly type: string; readonly text: string }> {
    const openFiles = await this.openFiles.read();
    const { calls, streams, sockets } = gateway;
    const { batches, batchItems, sequences } = this;
    const http = { calls, streams, sockets, batches, batchItems, sequences };
    const now = { ...http, openFiles, ...this.loopDelays.read(), ...process.memoryUsage() };
    const metrics = [
      ...this.readNode(),
      ...readFamilies([REQUEST_DURATIONS], this.requests),
      ...readFamilies(PROCESS_METRICS, now),
    ];
    const registry = new Registry();
    for (const metric of metrics) registry.registerMetric(metric);
    return { type: registry.contentType, text: await registry.metrics() };
  }
}
