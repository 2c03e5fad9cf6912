/**
 * The part of OpenTelemetry's API that the client uses. It acts as one more copy of
 * `@opentelemetry/api`: all copies of version 1 share their state under the two symbols below.
 * A real copy ignores a provider that an older minor version has registered, so bundling 1.9 would
 * silently drop the spans of a program on 1.8. It would also add 25 ms of CPU time to each start.
 */
import type { Context, Span, SpanContext, Tracer } from '@opentelemetry/api';

export type { Context, Span, Tracer };

const REGISTRY = Symbol.for('opentelemetry.js.api.1');
const SPAN = Symbol.for('OpenTelemetry Context Key SPAN');

export const SPAN_KIND_CLIENT = 2;
export const STATUS_ERROR = 2;
export const FLAG_SAMPLED = 1;

/** What the program has registered. */
interface Registry {
  readonly context?: { active(): Context };
  readonly trace?: { getTracer(name: string): Tracer };
}

/** Undefined while the program has registered nothing. */
export function registry(): Registry | undefined {
  return Reflect.get(globalThis, REGISTRY);
}

function contextOf(values: ReadonlyMap<symbol, unknown>): Context {
  return {
    getValue: (key) => values.get(key),
    setValue: (key, value) => contextOf(new Map(values).set(key, value)),
    deleteValue: (key) => contextOf(new Map([...values].filter(([other]) => other !== key))),
  };
}

export const ROOT_CONTEXT: Context = contextOf(new Map());

export function activeContext(): Context {
  return registry()?.context?.active() ?? ROOT_CONTEXT;
}

export function spanContextIn(context: Context): SpanContext | undefined {
  return (context.getValue(SPAN) as Span | undefined)?.spanContext();
}

/** A span that has an identity and records nothing. */
export function unrecordedSpan(spanContext: SpanContext): Span {
  const same = (): Span => span;
  const span: Span = {
    spanContext: () => spanContext,
    isRecording: () => false,
    setAttribute: same,
    setAttributes: same,
    addEvent: same,
    addLink: same,
    addLinks: same,
    setStatus: same,
    updateName: same,
    recordException: same,
    end: same,
  };
  return span;
}

export function withSpanContext(context: Context, spanContext: SpanContext): Context {
  return context.setValue(SPAN, unrecordedSpan(spanContext));
}
