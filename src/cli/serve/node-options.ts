/**
 * Turns the flags of `holdfast serve` into a node's options. It has the defaults and the checks
 * that involve several flags, and opens no file or socket.
 */
import {
  ELECTION_TICKS_MIN,
  HEARTBEAT_TICKS,
  LOG_TAIL_ENTRIES,
  SNAPSHOT_ENTRIES,
  TICK_MS,
} from '../../limits.js';
import { type FlagInput, readFlags } from '../../ops/terminal/flag-rows.js';
import { readSettings } from '../../ops/terminal/flag-values.js';
import type { OptionErrors } from '../../ops/terminal/option-error.js';
import { FEATURE_LEVEL_MAX } from '../../schema/commands.js';
import {
  exposedListeners,
  type NodeAddresses,
  type ServeOptions,
} from '../../server/serve-options.js';
import { HEARTBEATS_PER_TIMEOUT_LEAST, SERVE_ROWS, type ServeFlags } from './flags.js';
import { type Machine, readAddresses } from './node-addresses.js';
import { readSpans } from './span-options.js';

function readTlsFiles(flags: ServeFlags, errors: OptionErrors): ServeOptions['tlsFiles'] {
  const { tlsCert, tlsKey, tlsCa, tlsClientCas, tlsCrls, isTlsForced } = flags;
  const first = tlsCert ?? tlsKey ?? tlsCa ?? tlsClientCas[0] ?? tlsCrls[0];
  if (first === undefined && !isTlsForced) return undefined;
  const needed = (option: string, path = ''): string => {
    if (path === '')
      errors.add(option, 'is required: TLS needs --tls-cert, --tls-key and --tls-ca');
    if (path.includes('-----BEGIN')) errors.add(option, 'give a path, not the contents');
    return path;
  };
  const clientCas = tlsClientCas.map((path) => needed('--tls-client-ca', path));
  const crls = tlsCrls.map((path) => needed('--tls-crl', path));
  return {
    cert: needed('--tls-cert', tlsCert),
    key: needed('--tls-key', tlsKey),
    ca: needed('--tls-ca', tlsCa),
    ...(clientCas.length > 0 && { clientCas }),
    ...(crls.length > 0 && { crls }),
  };
}

/** A listener beyond loopback implies --tls-required and --auth-required. */
function impliedSecurity(
  { isInsecure, isTlsForced, isAuthRequired }: ServeFlags,
  addresses: NodeAddresses,
): Pick<ServeOptions, 'isTlsForced' | 'isAuthRequired' | 'implied'> {
  if (isInsecure || exposedListeners(addresses) === '') return {};
  const implied = { isTlsForced: !isTlsForced, isAuthRequired: !isAuthRequired };
  return { isTlsForced: true, isAuthRequired: true, implied };
}

/**
 * Rounds up to whole ticks. A timer that is not given keeps its default, unless the other one
 * requires a change.
 */
function readTimers(flags: ServeFlags, errors: OptionErrors): ServeOptions['timers'] {
  const ticksOf = (ms?: number) => (ms === undefined ? undefined : Math.ceil(ms / TICK_MS));
  const heartbeat = ticksOf(flags.heartbeatMs);
  const leastTicks = HEARTBEATS_PER_TIMEOUT_LEAST * (heartbeat ?? 1);
  const electionTicks =
    ticksOf(flags.electionTimeoutMs) ?? Math.max(ELECTION_TICKS_MIN, leastTicks);
  if (electionTicks < leastTicks) {
    const least = `${HEARTBEATS_PER_TIMEOUT_LEAST} times --heartbeat-ms, ${leastTicks * TICK_MS}`;
    errors.add('--election-timeout-ms', `give at least ${least}, not ${flags.electionTimeoutMs}`);
  }
  const fitting = Math.floor(electionTicks / HEARTBEATS_PER_TIMEOUT_LEAST);
  return { heartbeatTicks: heartbeat ?? Math.min(HEARTBEAT_TICKS, fitting), electionTicks };
}

function readCompaction(flags: ServeFlags, errors: OptionErrors): ServeOptions['compaction'] {
  const entries = flags.snapshotEntries ?? SNAPSHOT_ENTRIES;
  const tailEntries = flags.logTailEntries ?? Math.min(LOG_TAIL_ENTRIES, entries);
  if (tailEntries > entries) {
    const text = `give at most --snapshot-entries, ${entries}, not ${tailEntries}`;
    errors.add('--log-tail-entries', text);
  }
  return flags.snapshotEntries === undefined ? { tailEntries } : { entries, tailEntries };
}

function checkCombinations(
  { joins, bootstrap, dashboardAdmin }: ServeFlags,
  addresses: NodeAddresses | undefined,
  errors: OptionErrors,
): void {
  if (dashboardAdmin && addresses?.http === null) {
    errors.add('--dashboard-admin', 'give --http too: the dashboard is served there');
  }
  if (!joins) return;
  if (bootstrap) errors.add('--join', 'cannot be combined with --bootstrap');
  // A joining node needs another member to ask.
  if (addresses?.isStandalone === false && addresses.members.length === 1) {
    errors.add('--peers', 'with --join, name at least one existing member as well as this node');
  }
}

/** Collects every error. The result is valid only if there is none. */
export function readServeOptions(
  input: FlagInput,
  errors: OptionErrors,
  environment: NodeJS.ProcessEnv,
  machine?: Machine,
): Omit<ServeOptions, 'keySources'> | undefined {
  const flags = readFlags(SERVE_ROWS, input, errors);
  const isGiven = (name: string): boolean => input.text(name) !== undefined;
  const addresses = readAddresses({ ...flags, isGiven, machine }, errors);
  if (flags.dataDirectory === '')
    errors.add('--data', 'is required: name the node’s data directory');
  checkCombinations(flags, addresses, errors);
  const derived = {
    tlsFiles: readTlsFiles(flags, errors),
    ...(addresses && impliedSecurity(flags, addresses)),
    settings: readSettings('--setting', flags.settings, errors),
    featureLevelMax: flags.featureLevelMax ?? FEATURE_LEVEL_MAX,
    timers: readTimers(flags, errors),
    compaction: readCompaction(flags, errors),
    scrub: { bytesPerSecond: flags.scrubBytesPerSecond, pauseMs: flags.scrubPauseMs },
    hasBallast: !flags.noBallast,
    usesWriteAheadTail: !flags.noWriteAheadTail,
    ...readSpans(flags.spansUrl, environment),
  };
  // The two lists have become `addresses.members`.
  const { peers: _peers, clients: _clients, ...values } = flags;
  return addresses && { ...values, ...addresses, ...derived };
}
