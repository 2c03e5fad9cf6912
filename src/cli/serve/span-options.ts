/** Where a node sends its spans: to --otlp-endpoint, else where OpenTelemetry's variables say. */
import { OptionError } from '../../ops/terminal/option-error.js';
import type { ServeOptions } from '../../server/serve-options.js';

const TRACES_VARIABLE = 'OTEL_EXPORTER_OTLP_TRACES_ENDPOINT';
const OTLP_VARIABLE = 'OTEL_EXPORTER_OTLP_ENDPOINT';
const EXPORTER_VARIABLE = 'OTEL_TRACES_EXPORTER';

/** The URL of `path` at the collector `text`. Throws OptionError. */
export function parseCollectorUrl(option: string, text: string, path = 'v1/traces'): string {
  const whole = path === '' ? text : `${text}${text.endsWith('/') ? '' : '/'}${path}`;
  const url = URL.canParse(whole) ? new URL(whole) : null;
  if (url !== null && /^https?:$/.test(url.protocol)) return url.href;
  throw new OptionError(option, `give an http or https address, not '${text}'`);
}

/** OpenTelemetry ignores the case of a choice, and takes an empty variable as unset. */
function choiceIn(environment: NodeJS.ProcessEnv, variable: string): string {
  return environment[variable]?.trim().toLowerCase() ?? '';
}

function urlIn(environment: NodeJS.ProcessEnv): string | null {
  const exporters = choiceIn(environment, EXPORTER_VARIABLE) || 'otlp';
  if (choiceIn(environment, 'OTEL_SDK_DISABLED') === 'true' || exporters === 'none') return null;
  if (!exporters.split(/\s*,\s*/).includes('otlp')) {
    throw new OptionError(EXPORTER_VARIABLE, `a node has only otlp, not '${exporters}'`);
  }
  const whole = environment[TRACES_VARIABLE] ?? '';
  if (whole !== '') return parseCollectorUrl(TRACES_VARIABLE, whole, '');
  const base = environment[OTLP_VARIABLE] ?? '';
  return base === '' ? null : parseCollectorUrl(OTLP_VARIABLE, base);
}

/** Only a caller that samples sends a trace id, so a `parentbased_` sampler keeps every trace. */
function ratioIn(environment: NodeJS.ProcessEnv): number {
  const sampler = choiceIn(environment, 'OTEL_TRACES_SAMPLER');
  if (sampler === 'always_off') return 0;
  const ratio = Number(choiceIn(environment, 'OTEL_TRACES_SAMPLER_ARG') || 1);
  return sampler === 'traceidratio' && ratio >= 0 && ratio <= 1 ? ratio : 1;
}

/** The variables are often set for other programs, so a bad one is a warning and not an error. */
export function readSpans(
  given: string | undefined,
  environment: NodeJS.ProcessEnv,
): Pick<ServeOptions, 'spansUrl' | 'spansRatio' | 'spansWarning'> {
  const spansRatio = ratioIn(environment);
  try {
    return { spansUrl: given ?? urlIn(environment), spansRatio };
  } catch (error) {
    if (!(error instanceof OptionError)) throw error;
    return { spansUrl: null, spansRatio, spansWarning: `no spans are sent: ${error.message}` };
  }
}
