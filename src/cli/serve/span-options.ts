/** Where a node sends its spans: to --otlp-endpoint, else where OpenTelemetry's variables say. */
import { OptionError } from '../../ops/terminal/option-error.js';
import type { ServeOptions } from '../../server/serve-options.js';

const TRACES_VARIABLE = 'OTEL_EXPORTER_OTLP_TRACES_ENDPOINT';
const OTLP_VARIABLE = 'OTEL_EXPORTER_OTLP_ENDPOINT';

/** The URL of `path` at the collector `text`. Throws OptionError. */
export function parseCollectorUrl(option: string, text: string, path = 'v1/traces'): string {
  const whole = path === '' ? text : `${text}${text.endsWith('/') ? '' : '/'}${path}`;
  const url = URL.canParse(whole) ? new URL(whole) : null;
  if (url !== null && /^https?:$/.test(url.protocol)) return url.href;
  throw new OptionError(option, `give an http or https address, not '${text}'`);
}

function urlIn(environment: NodeJS.ProcessEnv): string | null {
  const isOff =
    environment['OTEL_SDK_DISABLED']?.toLowerCase() === 'true' ||
    environment['OTEL_TRACES_EXPORTER'] === 'none';
  if (isOff) return null;
  const whole = environment[TRACES_VARIABLE] ?? '';
  if (whole !== '') return parseCollectorUrl(TRACES_VARIABLE, whole, '');
  const base = environment[OTLP_VARIABLE] ?? '';
  return base === '' ? null : parseCollectorUrl(OTLP_VARIABLE, base);
}

/** The variables are often set for other programs, so a bad one is a warning and not an error. */
export function readSpans(
  given: string | undefined,
  environment: NodeJS.ProcessEnv,
): Pick<ServeOptions, 'spansUrl' | 'spansWarning'> {
  try {
    return { spansUrl: given ?? urlIn(environment) };
  } catch (error) {
    if (!(error instanceof OptionError)) throw error;
    return { spansUrl: null, spansWarning: `no spans are sent: ${error.message}` };
  }
}
