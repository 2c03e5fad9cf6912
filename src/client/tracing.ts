/**
 * Records an OpenTelemetry span per request, when tracing is on. A request carries the
 * caller's trace id, or else that of a sampled span: the protocol has no sampled flag, so a node
 * traces every id that it receives.
 */

import { AsyncResource } from 'node:async_hooks';
import { hexOf, isBytes } from '../collections/bytes.js';
import { COMMAND_ROWS } from '../schema/commands.js';
import { HEAD_ROWS } from '../schema/fields.js';
import type { Reply } from '../wire/client/reply-decoder.js';
import type { PackValue } from '../wire/msgpack/writer.js';
import type { Call, CallListener, CallSpec } from './connection/call.js';
import { asHoldfastError, ErrorCode } from './errors.js';
import { ignore } from './mark-handled.js';
import {
  activeContext,
  type Context,
  FLAG_SAMPLED,
  ROOT_CONTEXT,
  registry,
  SPAN_KIND_CLIENT,
  type Span,
  STATUS_ERROR,
  spanContextIn,
  type Tracer,
  unrecordedSpan,
  withSpanContext,
} from './trace-api.js';

/**
 * A TracerProvider of OpenTelemetry. No exported type names `@opentelemetry/api`, so that
 * holdfast-client's declarations compile without that package.
 */
export interface TracerProvider {
  getTracer(name: string, version?: string): object;
}

/** The span of one request. */
export interface RequestSpan {
  /** The request as it is to be sent. */
  readonly spec: CallSpec;
  /** Ends the span when the call is settled. */
  follow(call: Call): void;
}

/** Position of the trace id in a logged operation. */
const TRACE_ELEMENT = HEAD_ROWS.findIndex(({ name }) => name === 'trace');
/** Codes that say something of the lock, not of a failure. */
const ORDINARY: ReadonlySet<number> = new Set([
  ErrorCode.LockBusy,
  ErrorCode.WaitTimeout,
  ErrorCode.Cancelled,
]);

/** A command's name, and where its operation has the name of a lock; -1: nowhere. */
interface Named {
  readonly name: string;
  readonly lockElement: number;
}

const COMMANDS = new Map<number, Named>(
  COMMAND_ROWS.map(({ number, name, isLogged, fields }) => {
    const at = fields.findIndex((field) => field.name === 'name');
    const before = isLogged ? HEAD_ROWS.length : 1;
    return [number, { name, lockElement: at < 0 ? -1 : before + at }];
  }),
);

export class Tracing {
  readonly #given: TracerProvider | undefined;
  #provider: TracerProvider | undefined;
  #tracer: Tracer | undefined;

  /** `provider` undefined: the global one, also when it is registered later. */
  constructor(provider: TracerProvider | undefined) {
    this.#given = provider;
    if (provider !== undefined && typeof this.#currentTracer()?.startSpan !== 'function') {
      throw new Error('it has no startSpan');
    }
  }

  #currentTracer(): Tracer | undefined {
    const provider = this.#given ?? registry()?.trace;
    if (provider !== this.#provider) this.#tracer = provider?.getTracer('holdfast') as Tracer;
    this.#provider = provider;
    return this.#tracer;
  }

  /** Begins the span of a request; undefined when the tracer throws, which fails no request. */
  begin(spec: CallSpec): RequestSpan | undefined {
    if (this.#given === undefined && registry() === undefined) return undefined;
    try {
      return this.#begin(withBoundListener(spec));
    } catch {
      return undefined;
    }
  }

  #begin(spec: CallSpec): RequestSpan | undefined {
    const { operation } = spec;
    const { name, lockElement } = COMMANDS.get(Number(operation[0])) ?? UNNAMED;
    const lock = operation[lockElement];
    const given = spec.isLogged ? operation[TRACE_ELEMENT] : null;
    const traceId = isBytes(given) ? hexOf(given) : '';
    const attributes = {
      'holdfast.operation': name,
      ...(typeof lock === 'string' ? { 'holdfast.lock': lock } : {}),
    };
    const options = { kind: SPAN_KIND_CLIENT, attributes };
    const parent = parentOf(spec, traceId);
    // Without a provider nothing is recorded here, but the program's trace still reaches the node.
    const inherited = spanContextIn(parent);
    const span =
      this.#currentTracer()?.startSpan(`client ${name}`, options, parent) ??
      (inherited && unrecordedSpan(inherited));
    if (span === undefined) return undefined;
    if (!spec.isLogged || traceId !== '') return new OpenSpan(span, spec);
    const own = span.spanContext();
    if ((own.traceFlags & FLAG_SAMPLED) === 0) return new OpenSpan(span, spec);
    const traced: PackValue[] = operation.with(TRACE_ELEMENT, bytesOf(own.traceId));
    return new OpenSpan(span, { ...spec, operation: traced });
  }
}

/** Requests that follow from a reply, such as the release of an unwanted grant, keep the parent. */
function withBoundListener(spec: CallSpec): CallSpec {
  const { listener } = spec;
  if (listener === undefined) return spec;
  const scope = new AsyncResource('holdfast');
  const bound: Required<CallListener> = {
    onResult: (reply) => scope.runInAsyncScope(() => listener.onResult(reply)),
    onFailure: (error) => scope.runInAsyncScope(() => listener.onFailure(error)),
    onQueued: () => listener.onQueued?.(),
    onMoving: () => listener.onMoving?.() ?? true,
    onWindowFull: () => listener.onWindowFull?.(),
  };
  return { ...spec, listener: bound };
}

const UNNAMED: Named = { name: 'unknown', lockElement: -1 };

/** The active context, unless the call names another trace id or is the client's own work. */
function parentOf(spec: CallSpec, traceId: string): Context {
  const active = spec.isOwnWork === true ? ROOT_CONTEXT : activeContext();
  if (traceId === '' || spanContextIn(active)?.traceId === traceId) return active;
  // A trace id alone names no parent span, so its second half serves as the span id.
  const spanId = traceId.slice(16);
  return withSpanContext(active, {
    traceId,
    spanId,
    traceFlags: FLAG_SAMPLED,
    isRemote: true,
  });
}

function bytesOf(hex: string): Uint8Array {
  return Uint8Array.from(Buffer.from(hex, 'hex'));
}

class OpenSpan implements RequestSpan {
  readonly #span: Span;

  constructor(
    span: Span,
    readonly spec: CallSpec,
  ) {
    this.#span = span;
  }

  follow(call: Call): void {
    call.result
      .then(
        (reply) => this.#onReply(call, reply),
        (error: unknown) => this.#onError(call, error),
      )
      .catch(ignore); // a span processor that throws must not end the process
  }

  #onReply(call: Call, reply: Reply): void {
    if (reply.isReplay) this.#span.setAttribute('holdfast.replay', true);
    this.#end(call, 'OK');
  }

  #onError(call: Call, error: unknown): void {
    const { number, code, outcome } = asHoldfastError(error);
    this.#span.setAttribute('holdfast.outcome', outcome);
    if (!ORDINARY.has(number)) {
      this.#span.setStatus({ code: STATUS_ERROR, message: code });
    }
    this.#end(call, code);
  }

  #end(call: Call, code: string): void {
    this.#span.setAttribute('holdfast.code', code);
    if (call.answeredBy !== undefined) {
      this.#span.setAttribute('holdfast.node', call.answeredBy.address);
    }
    if (call.refusals > 0) this.#span.setAttribute('holdfast.refusals', call.refusals);
    this.#span.end();
  }
}
