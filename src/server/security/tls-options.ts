/** The flags of `holdfast serve` for TLS and for the bound on connections. No file is read here. */
import { HTTP_CONNECTIONS_MAX } from '../../gateway/limits.js';
import type { TlsParts } from '../../net/tls/node-certificate.js';
import type { OptionErrors } from '../option-error.js';
import { parseWhole } from '../options.js';

export interface TlsOptions {
  /** Absent for a node without TLS. */
  readonly tlsFiles?: TlsParts<string>;
  /** True if this node never speaks plain text, whatever the cluster's setting is. */
  readonly isTlsForced?: boolean;
  /** Absent: no bound for one source address. */
  readonly connectionsPerAddress?: number;
}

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
    parseWhole('--connections-per-address', text, 1, HTTP_CONNECTIONS_MAX);
  return { ...files, connectionsPerAddress: errors.check(parse) ?? 1 };
}
