/**
 * Exports spans by OTLP over HTTP. Spans hold no lock name, principal or lease id; the trace id
 * leads to the audit event, which has those. An unavailable collector loses spans but never delays
 * a request.
 */

import { randomBytes } from 'node:crypto';
import { DiagLogLevel, diag, ROOT_CONTEXT } from '@opentelemetry/api';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http';
import {
  detectResources,
  envDetector,
  type Resource,
  resourceFromAttributes,
} from '@opentelemetry/resources';
import {
  BatchSpanProcessor,
  type ReadableSpan,
  SamplingDecision,
  type SpanExporter,
  TraceIdRatioBasedSampler,
} from '@opentelemetry/sdk-trace';
import { MS_PER_S } from '../../collections/units.js';
import type { Logger } from '../../observe/logger.js';
import { COMMAND_ROWS } from '../../schema/commands.js';
import { codeName } from '../../schema/errors.js';
import type { TracedRequest, TraceSink } from './traced-requests.js';

/** Spans that wait to be sent. Full: a further one is dropped and counted. */
export const SPANS_WAITING_MAX = 8_192;
/** Spans in one request to the collector, and how long the first of them waits. */
const SPANS_TOGETHER = 512;
const SEND_AFTER_MS = 1_000;
/** How long shutdown waits for the last export. */
const CLOSE_MS_MAX = 1_000;
const SPAN_ID_BYTES = 8;
const NS_PER_MS = 1e6;

/** Numbers of OpenTelemetry: kinds of spans, statuses, results, the flag of a sampled trace. */
const INTERNAL = 0;
const SERVER = 1;
const UNSET = 0;
const ERROR = 2;
const EXPORT_OK = 0;
const SAMPLED = 1;

type Attributes = ReadableSpan['attributes'];

export interface SpanCounts {
  readonly sent: number;
  /** The collector did not accept them. */
  readonly failed: number;
  /** The queue was full. */
  readonly dropped: number;
  /** The collector did not accept all spans of the last request. */
  readonly isFailing: boolean;
}

export interface SpanExportOptions {
  /** The full URL, such as `http://127.0.0.1:4318/v1/traces`. */
  readonly url: string;
  /** The share of the traces whose spans are sent, from 0 to 1. */
  readonly ratio: number;
  readonly nodeId: number;
  readonly clusterId: string;
  readonly version: string;
  readonly logger: Logger;
}

const OPERATIONS = new Map<number, string>(COMMAND_ROWS.map(({ number, name }) => [number, name]));
/** Codes that are normal outcomes, not span errors. */
const ORDINARY = new Set(['OK', 'QUEUED', 'LOCK_BUSY', 'WAIT_TIMEOUT', 'CANCELLED']);
/** The code of a request whose connection closed before its reply. */
const HUNG_UP = 'HUNG_UP';

/** Converts epoch ms to OpenTelemetry's [seconds, nanoseconds]. */
function timeOf(epochMs: number): [number, number] {
  const seconds = Math.floor(epochMs / MS_PER_S);
  return [seconds, Math.round((epochMs - seconds * MS_PER_S) * NS_PER_MS)];
}

function drawId(): Buffer {
  return randomBytes(SPAN_ID_BYTES);
}

function outcomeName(code: number): string {
  return code < 0 ? HUNG_UP : codeName(code);
}

/** The exporter reports a partial success as a full one, and only logs the rejected spans. */
let partialSuccess: { rejectedSpans?: unknown; errorMessage?: unknown } = {};

function listenForPartialSuccess(): void {
  const warn = (message: string, body: unknown): void => {
    if (message.includes('Partial Success')) partialSuccess = JSON.parse(String(body));
  };
  const ignore = (): void => undefined;
  const logger = { warn, error: ignore, info: ignore, debug: ignore, verbose: ignore };
  diag.setLogger(logger, { logLevel: DiagLogLevel.WARN, suppressOverrideMessage: true });
}

export class SpanExport implements TraceSink {
  private readonly resource: Resource;
  private readonly exporter: OTLPTraceExporter;
  private readonly processor: BatchSpanProcessor;
  private readonly sampler: TraceIdRatioBasedSampler;
  private made = 0;
  /** Wall clock in ms at which the monotonic one was 0. */
  private epochMs = 0;
  private sent = 0;
  private failed = 0;
  private dropped = 0;
  private isFailing = false;

  constructor(private readonly options: SpanExportOptions) {
    const { url, nodeId, clusterId, version } = options;
    this.resource = resourceFromAttributes({
      'service.name': 'holdfast',
      'service.version': version,
      'service.instance.id': String(nodeId),
      'holdfast.cluster_id': clusterId,
    }).merge(detectResources({ detectors: [envDetector] }));
    this.exporter = new OTLPTraceExporter({ url });
    this.sampler = new TraceIdRatioBasedSampler(options.ratio);
    listenForPartialSuccess();
    const counting: SpanExporter = {
      export: (spans, done) => {
        this.exporter.export(spans, (result) => {
          const { rejectedSpans, errorMessage } = partialSuccess;
          partialSuccess = {};
          const rejected = result.code === EXPORT_OK ? Number(rejectedSpans) : spans.length;
          const failed = rejected >= 1 ? Math.min(Math.floor(rejected), spans.length) : 0;
          this.onSent(spans.length - failed, failed, result.error?.message ?? errorMessage);
          done(result);
        });
      },
      shutdown: () => this.exporter.shutdown(),
    };
    this.processor = new BatchSpanProcessor({
      exporter: counting,
      maxQueueSize: SPANS_WAITING_MAX,
      maxExportBatchSize: SPANS_TOGETHER,
      scheduledDelayMillis: SEND_AFTER_MS,
    });
  }

  get counts(): SpanCounts {
    const { sent, failed, dropped, isFailing } = this;
    return { sent, failed, dropped, isFailing };
  }

  /** leader: receive to reply; commit: append to committed; apply: the turn that applied it. */
  onAnswered(request: TracedRequest): void {
    const { receivedMs, repliedMs, appendedMs, appliesMs, code, index } = request;
    const operation = OPERATIONS.get(request.command) ?? `command_${request.command}`;
    const attributes = { 'holdfast.operation': operation, 'holdfast.code': outcomeName(code) };
    const leader = drawId();
    this.readWallClock();
    this.add(request, `leader ${operation}`, leader, null, receivedMs, repliedMs, attributes);
    if (appliesMs === 0) return;
    const entry = { 'holdfast.log_index': index };
    this.add(request, 'commit', drawId(), leader, appendedMs, appliesMs, entry);
    this.add(request, 'apply', drawId(), leader, appliesMs, repliedMs, entry);
  }

  /** wait: from the reply QUEUED to the final one. */
  onWaited(request: TracedRequest): void {
    const attributes = { 'holdfast.code': outcomeName(request.waitCode) };
    const { repliedMs, waitedMs } = request;
    this.readWallClock();
    this.add(request, 'wait', drawId(), null, repliedMs, waitedMs, attributes);
  }

  /** Flushes the queued spans, for at most CLOSE_MS_MAX. */
  async close(): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, CLOSE_MS_MAX);
    });
    // Failed exports are already counted.
    await Promise.race([this.processor.shutdown().catch(() => undefined), late]);
    clearTimeout(timer);
  }

  /** Read once per request so that its spans nest exactly, since Date.now() has whole ms. */
  private readWallClock(): void {
    this.epochMs = Date.now() - performance.now();
  }

  private add(
    request: TracedRequest,
    name: string,
    id: Buffer,
    parent: Buffer | null,
    fromMs: number,
    toMs: number,
    attributes: Attributes,
  ): void {
    const traceId = request.traceId.toString('hex');
    const { decision } = this.sampler.shouldSample(ROOT_CONTEXT, traceId);
    // The sampler refuses a few ids even at a ratio of 1.
    if (decision === SamplingDecision.NOT_RECORD && this.options.ratio < 1) return;
    if (this.made - this.sent - this.failed >= SPANS_WAITING_MAX) {
      this.dropped += 1;
      return;
    }
    this.made += 1;
    const { epochMs } = this;
    const code = attributes['holdfast.code'] ?? 'OK';
    const context = { traceId, spanId: id.toString('hex'), traceFlags: SAMPLED };
    const span: ReadableSpan = {
      name,
      kind: parent === null ? SERVER : INTERNAL,
      spanContext: () => context,
      ...(parent === null
        ? {}
        : { parentSpanContext: { ...context, spanId: parent.toString('hex') } }),
      startTime: timeOf(epochMs + fromMs),
      endTime: timeOf(epochMs + toMs),
      duration: timeOf(toMs - fromMs),
      status: ORDINARY.has(String(code)) ? { code: UNSET } : { code: ERROR, message: String(code) },
      attributes,
      links: [],
      events: [],
      ended: true,
      resource: this.resource,
      instrumentationScope: { name: 'holdfast', version: this.options.version },
      droppedAttributesCount: 0,
      droppedEventsCount: 0,
      droppedLinksCount: 0,
    };
    this.processor.onEnd(span);
  }

  private onSent(sent: number, failed: number, reason: unknown = ''): void {
    this.sent += sent;
    this.failed += failed;
    const isTaken = failed === 0;
    if (isTaken === !this.isFailing) return;
    this.isFailing = !isTaken;
    const { logger } = this.options;
    // The user information and the query of the URL may hold credentials.
    const { origin, pathname } = new URL(this.options.url);
    const url = origin + pathname;
    if (isTaken) logger.info({ url }, 'the collector takes spans again');
    else logger.warn({ url, reason }, 'the collector does not take spans');
  }
}
