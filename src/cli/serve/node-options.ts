/**
 * The options of `holdfast serve`, and every check of them that needs no file or socket.
 */
import { assert } from '../../collections/assert.js';
import { MIB, MS_PER_S } from '../../collections/units.js';
import { LOG_TAIL_ENTRIES, SNAPSHOT_ENTRIES } from '../../limits.js';
import { isLogLevel, LOG_LEVELS, type LogLevel } from '../../observe/logger.js';
import { parseWhole, parseZone, readSettings } from '../../ops/terminal/flag-values.js';
import { OptionError, type OptionErrors, orFirstError } from '../../ops/terminal/option-error.js';
import { FEATURE_LEVEL_MAX } from '../../schema/commands.js';
import { FEATURE_LEVEL_FIRST } from '../../schema/define.js';
import { HISTORY_BYTES_KEPT, SCRUB_BYTES_PER_SECOND, SCRUB_PAUSE_MS } from '../../server/limits.js';
import type { NodeAddresses, ServeOptions } from '../../server/serve-options.js';
import type { KeySources } from '../../storage/encryption/key-source.js';
import { type HttpFlags, readHttpOptions } from './http-options.js';
import { type AddressFlags, readAddresses } from './node-addresses.js';
import { readTimers, type TimerFlags } from './timer-options.js';
import { readTlsOptions, type TlsFlags } from './tls-options.js';

/** The raw flag values; absent if not given. */
export interface ServeArguments extends AddressFlags, HttpFlags, TlsFlags, TimerFlags {
  readonly data?: string | undefined;
  readonly dashboardAdmin?: boolean | undefined;
  readonly zone?: string | undefined;
  readonly setting?: readonly string[] | undefined;
  readonly logLevel?: string | undefined;
  readonly featureLevelMax?: string | undefined;
  readonly snapshotEntries?: string | undefined;
  readonly logTailEntries?: string | undefined;
  readonly otlpEndpoint?: string | undefined;
  /** Environment variables, the fallback for absent flags. */
  readonly environment?: Readonly<Record<string, string | undefined>> | undefined;
  readonly historyMib?: string | undefined;
  readonly scrubMib?: string | undefined;
  readonly scrubPauseS?: string | undefined;
  readonly keySources?: KeySources | null;
  readonly redactNames?: boolean | undefined;
  readonly noBallast?: boolean | undefined;
  readonly untilStdinEnds?: boolean | undefined;
}

const ENTRIES_GREATEST = 1_000_000_000;
const HISTORY_MIB_GREATEST = 1_000_000;
const SCRUB_MIB_GREATEST = 1_000;
const SCRUB_PAUSE_S_GREATEST = 1_000_000;

const TRACES_VARIABLE = 'OTEL_EXPORTER_OTLP_TRACES_ENDPOINT';
const OTLP_VARIABLE = 'OTEL_EXPORTER_OTLP_ENDPOINT';
const TRACES_PATH = 'v1/traces';

function parseHttpUrl(option: string, text: string, path: string): string {
  const whole = path === '' ? text : `${text}${text.endsWith('/') ? '' : '/'}${path}`;
  const url = URL.canParse(whole) ? new URL(whole) : null;
  if (url !== null && /^https?:$/.test(url.protocol)) return url.href;
  throw new OptionError(option, `give an http or https address, not '${text}'`);
}

/** The span URL from the flag, else from OpenTelemetry's variables; null for none. */
function parseSpansUrl({ otlpEndpoint, environment = {} }: ServeArguments): string | null {
  if (otlpEndpoint !== undefined) {
    return parseHttpUrl('--otlp-endpoint', otlpEndpoint, TRACES_PATH);
  }
  const isOff =
    environment['OTEL_SDK_DISABLED']?.toLowerCase() === 'true' ||
    environment['OTEL_TRACES_EXPORTER'] === 'none';
  if (isOff) return null;
  const whole = environment[TRACES_VARIABLE] ?? '';
  if (whole !== '') return parseHttpUrl(TRACES_VARIABLE, whole, '');
  const base = environment[OTLP_VARIABLE] ?? '';
  return base === '' ? null : parseHttpUrl(OTLP_VARIABLE, base, TRACES_PATH);
}

/** The variables are often set for other programs, so a bad one is a warning and not an error. */
function readSpans(flags: ServeArguments): Pick<ServeOptions, 'spansUrl' | 'spansWarning'> {
  try {
    return { spansUrl: parseSpansUrl(flags) };
  } catch (error) {
    if (!(error instanceof OptionError) || flags.otlpEndpoint !== undefined) throw error;
    return { spansUrl: null, spansWarning: `no spans are sent: ${error.message}` };
  }
}

function parseLogLevel(text = 'info'): LogLevel {
  if (isLogLevel(text)) return text;
  throw new OptionError('--log-level', `give one of ${LOG_LEVELS.join(', ')}, not '${text}'`);
}

/** Reads a whole number. Undefined if the flag is absent or wrong. */
type WholeReader = (
  option: string,
  text: string | undefined,
  least: number,
  greatest: number,
) => number | undefined;

function wholeReader(errors: OptionErrors): WholeReader {
  return (option, text, least, greatest) =>
    text === undefined ? undefined : errors.check(() => parseWhole(option, text, least, greatest));
}

function readCompaction(flags: ServeArguments, errors: OptionErrors): ServeOptions['compaction'] {
  const whole = wholeReader(errors);
  const given = whole('--snapshot-entries', flags.snapshotEntries, 1, ENTRIES_GREATEST);
  const entries = given ?? SNAPSHOT_ENTRIES;
  const tailEntries =
    whole('--log-tail-entries', flags.logTailEntries, 0, ENTRIES_GREATEST) ??
    Math.min(LOG_TAIL_ENTRIES, entries);
  if (tailEntries > entries) {
    const text = `give at most --snapshot-entries, ${entries}, not ${tailEntries}`;
    errors.add('--log-tail-entries', text);
  }
  return given === undefined ? { tailEntries } : { entries, tailEntries };
}

function readNumbers(
  flags: ServeArguments,
  errors: OptionErrors,
): Pick<ServeOptions, 'featureLevelMax' | 'historyBytesMax' | 'scrub'> {
  const whole = wholeReader(errors);
  const { featureLevelMax: level } = flags;
  const levelMax = whole('--feature-level-max', level, FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MAX);
  const historyMib = whole('--history-mib', flags.historyMib, 0, HISTORY_MIB_GREATEST);
  const scrubMib = whole('--scrub-mib', flags.scrubMib, 0, SCRUB_MIB_GREATEST);
  const pauseS = whole('--scrub-pause-s', flags.scrubPauseS, 1, SCRUB_PAUSE_S_GREATEST);
  return {
    featureLevelMax: levelMax ?? FEATURE_LEVEL_MAX,
    historyBytesMax: historyMib === undefined ? HISTORY_BYTES_KEPT : historyMib * MIB,
    scrub: {
      bytesPerSecond: scrubMib === undefined ? SCRUB_BYTES_PER_SECOND : scrubMib * MIB,
      pauseMs: pauseS === undefined ? SCRUB_PAUSE_MS : pauseS * MS_PER_S,
    },
  };
}

function checkCombinations(
  { join, bootstrap, dashboardAdmin }: ServeArguments,
  addresses: NodeAddresses | undefined,
  errors: OptionErrors,
): void {
  if (dashboardAdmin === true && addresses?.http === null) {
    errors.add('--dashboard-admin', 'give --http too: the dashboard is served there');
  }
  if (join !== true) return;
  if (bootstrap === true) errors.add('--join', 'cannot be combined with --bootstrap');
  // A joining node needs another member to ask.
  if (addresses?.isStandalone === false && addresses.members.length === 1) {
    errors.add('--peers', 'with --join, name at least one existing member as well as this node');
  }
}

/**
 * Validates the flags of `holdfast serve`, and collects every error. The result is valid only if
 * there is none.
 */
export function readServeOptions(
  flags: ServeArguments,
  errors: OptionErrors,
): ServeOptions | undefined {
  const addresses = readAddresses(flags, errors);
  if (!flags.data) errors.add('--data', 'is required: name the node’s data directory');
  checkCombinations(flags, addresses, errors);
  const others = {
    dataFolder: flags.data ?? '',
    ...readHttpOptions(flags, errors),
    ...readTlsOptions(flags, errors),
    dashboardAdmin: flags.dashboardAdmin ?? false,
    bootstrap: flags.bootstrap === true || addresses?.isStandalone === true,
    joins: flags.join ?? false,
    zone: errors.check(() => parseZone(flags.zone)) ?? '',
    settings: readSettings('--setting', flags.setting ?? [], errors),
    logLevel: errors.check(() => parseLogLevel(flags.logLevel)) ?? 'info',
    ...readNumbers(flags, errors),
    timers: readTimers(flags, errors),
    compaction: readCompaction(flags, errors),
    keySources: flags.keySources ?? null,
    redactsNames: flags.redactNames ?? false,
    hasBallast: flags.noBallast !== true,
    ...(errors.check(() => readSpans(flags)) ?? { spansUrl: null }),
    untilStdinEnds: flags.untilStdinEnds ?? false,
  };
  return addresses && { ...addresses, ...others };
}

/** Throws OptionError for the first invalid flag. */
export function parseServeOptions(flags: ServeArguments): ServeOptions {
  const options = orFirstError((errors) => readServeOptions(flags, errors));
  assert(options !== undefined, 'options: flags without errors give options');
  return options;
}
