import { parseWhole } from '../../ops/terminal/flag-values.js';
import type { OptionErrors } from '../../ops/terminal/option-error.js';
import type { TlsOptions } from '../../server/serve-options.js';
import { CONNECTIONS_PER_ADDRESS_MAX } from '../../server/serve-options.js';

/** The raw flag values. */
export interface TlsFlags {
  readonly tlsCert?: string | undefined;
  readonly tlsKey?: string | undefined;
  readonly tlsCa?: string | undefined;
  readonly tlsRequired?: boolean | undefined;
  readonly connectionsPerAddress?: string | undefined;
}

function readFiles(flags: TlsFlags, errors: OptionErrors): TlsOptions {
  const { tlsCert, tlsKey, tlsCa, tlsRequired = false } = flags;
  if ((tlsCert ?? tlsKey ?? tlsCa) === undefined && !tlsRequired) return {};
  const needed = (option: string, path = ''): string => {
    if (path === '')
      errors.add(option, 'is required: TLS needs --tls-cert, --tls-key and --tls-ca');
    if (path.includes('-----BEGIN')) errors.add(option, 'give a path, not the contents');
    return path;
  };
  const tlsFiles = {
    cert: needed('--tls-cert', tlsCert),
    key: needed('--tls-key', tlsKey),
    ca: needed('--tls-ca', tlsCa),
  };
  return { tlsFiles, isTlsForced: tlsRequired };
}

export function readTlsOptions(flags: TlsFlags, errors: OptionErrors): TlsOptions {
  const files = readFiles(flags, errors);
  const text = flags.connectionsPerAddress;
  if (text === undefined) return files;
  const parse = (): number =>
    parseWhole('--connections-per-address', text, 1, CONNECTIONS_PER_ADDRESS_MAX);
  return { ...files, connectionsPerAddress: errors.check(parse) ?? 1 };
}
