/**
 * The flags of the HTTP port, which `serve` and `dev` share.
 *
 * Each refusal names the flag, the value and what is allowed.
 * Nothing is opened or loaded here.
 */
import { OptionError, type OptionErrors, orFirstError } from '../../ops/terminal/option-error.js';
import type { HttpOptions } from '../../server/serve-options.js';

export const HTTP_ENGINES = ['auto', 'uws', 'node'] as const;

/** The raw flag values. */
export interface HttpFlags {
  readonly httpEngine?: string | undefined;
  readonly httpName?: readonly string[] | undefined;
  readonly httpPrefix?: string | undefined;
}

const NAME = /^[A-Za-z0-9._-]{1,253}(:\d{1,5})?$/;
const PREFIX = /^(\/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)*$/;
/** With one of these as its first segment, a prefix would hide the node's own paths. */
const RESERVED_PREFIX = /^\/(v1|ui|livez|readyz|metrics|openapi\.json)(\/|$)/;

function parseEngine(text = 'auto'): HttpOptions['httpEngine'] {
  const engine = HTTP_ENGINES.find((name) => name === text);
  if (engine !== undefined) return engine;
  throw new OptionError('--http-engine', `give one of ${HTTP_ENGINES.join(', ')}, not '${text}'`);
}

function parseName(text: string): string {
  if (NAME.test(text)) return text;
  throw new OptionError('--http-name', `give one NAME or NAME:PORT for each flag, not '${text}'`);
}

function parsePrefix(text = ''): string {
  const prefix = `/${text.replace(/^\//, '')}`.replace(/\/$/, '');
  if (!PREFIX.test(prefix)) {
    const message = `give a path such as /holdfast, of A-Z a-z 0-9 . _ ~ -, not '${text}'`;
    throw new OptionError('--http-prefix', message);
  }
  if (!RESERVED_PREFIX.test(prefix)) return prefix;
  throw new OptionError('--http-prefix', `'${text}' begins like a path that the node serves`);
}

export function readHttpOptions(flags: HttpFlags, errors: OptionErrors): HttpOptions {
  return {
    httpEngine: errors.check(() => parseEngine(flags.httpEngine)) ?? 'auto',
    httpNames: errors.checkEach(flags.httpName ?? [], parseName),
    httpPrefix: errors.check(() => parsePrefix(flags.httpPrefix)) ?? '',
  };
}

/** Throws OptionError. */
export function parseHttpOptions(flags: HttpFlags): HttpOptions {
  return orFirstError((errors) => readHttpOptions(flags, errors));
}
