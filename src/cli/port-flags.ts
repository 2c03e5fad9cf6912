/** The flags of the client and HTTP ports, which `serve` takes and `dev` passes on to its nodes. */
import { IO_THREADS_MAX } from '../net/limits.js';
import { defaulted, oneOf, repeated, toggle } from '../ops/terminal/flag-rows.js';
import { OptionError } from '../ops/terminal/option-error.js';

const NAME = /^[A-Za-z0-9._-]{1,253}(:\d{1,5})?$/;
const PREFIX = /^(\/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)*$/;
/** With one of these as its first segment, a prefix would hide the node's own paths. */
const RESERVED_PREFIX = /^\/(v1|ui|livez|readyz|metrics|openapi\.json)(\/|$)/;

function parseName(option: string, text: string): string {
  if (NAME.test(text)) return text;
  throw new OptionError(option, `give one NAME or NAME:PORT for each flag, not '${text}'`);
}

function parsePrefix(option: string, text: string): string {
  const prefix = `/${text.replace(/^\//, '')}`.replace(/\/$/, '');
  if (!PREFIX.test(prefix)) {
    const message = `give a path such as /holdfast, of A-Z a-z 0-9 . _ ~ -, not '${text}'`;
    throw new OptionError(option, message);
  }
  if (!RESERVED_PREFIX.test(prefix)) return prefix;
  throw new OptionError(option, `'${text}' begins like a path that the node serves`);
}

function parseThreads(option: string, text: string): 'auto' | number {
  if (text === 'auto') return text;
  if (/^\d+$/.test(text) && Number(text) <= IO_THREADS_MAX) return Number(text);
  throw new OptionError(option, `give auto or a number from 0 to ${IO_THREADS_MAX}, not '${text}'`);
}

export const DASHBOARD_ADMIN = toggle(
  'dashboard-admin',
  'allow forced releases from the dashboard, which is otherwise read-only',
);

export const PORT_FLAGS = {
  ioThreads: defaulted(
    'io-threads',
    { placeholder: 'N', parse: parseThreads },
    'auto',
    `threads that read and write client connections, from 0 to ${IO_THREADS_MAX}; ` +
      'auto starts two to four on a Linux machine with at least four cores, ' +
      'and one on a smaller one if the node has TLS',
  ),
  httpEngine: defaulted(
    'http-engine',
    oneOf(['auto', 'uws', 'node']),
    'auto',
    'HTTP server: uWebSockets.js or Node’s own; auto means node',
  ),
  httpNames: repeated(
    'http-name',
    { placeholder: 'NAME', parse: parseName },
    'a host name to accept in Host and Origin, as NAME:PORT for a proxy on another port than ' +
      '80 or 443; may be repeated',
  ),
  httpPrefix: defaulted(
    'http-prefix',
    { placeholder: 'PATH', parse: parsePrefix },
    '',
    'also serve HTTP below this path, for a proxy that passes the path on unchanged',
  ),
};
