/**
 * Divides the process's limit on open files, so that callers cannot take those that the node needs
 * for its disk, its threads and its peers.
 *
 * Invariant: the node's own files, the peer port and all bounds of a FileBudget add up to at most
 * the limit.
 */
import { HTTP_CALLERS_MAX, HTTP_CALLERS_RESERVE, HTTP_CONNECTIONS_MAX } from '../gateway/limits.js';
import { CallerPlaces, RESERVED_PLACES } from '../net/caller-places.js';
import { DialBound } from '../net/dial-bound.js';
import { CLOSING_SOCKETS_MAX, PEER_CONNECTIONS_MAX, REFUSED_WAITING_MAX } from '../net/limits.js';
import type { Logger } from '../observe/logger.js';
import { CONNECTIONS_MAX, RELAYS_MAX } from '../replica/limits.js';
import {
  OPEN_FILES_AMPLE,
  OPEN_FILES_LEAST,
  OWN_FILES_LEAST,
  OWN_FILES_MAX,
  SPARE_CONNECTIONS_LEAST,
  SPARE_CONNECTIONS_MAX,
} from './limits.js';

/** The parts of the limit for the node's own files, and of the rest for the other uses. */
const OWN_SHARE = 1 / 16;
const SPARE_SHARE = 1 / 16;
const DIALS_SHARE = 1 / 4;
/** Connections to other nodes get more than this only when both ports have all their places. */
const DIALS_FIRST_MAX = 8_192;

const PORT_MAX = { client: CONNECTIONS_MAX, http: HTTP_CONNECTIONS_MAX };
const PLACES_MAX = PORT_MAX.client + PORT_MAX.http;
/** Twice the callers, because connections to a former leader stay open for a while. */
const FORWARDS_MAX = 2 * (HTTP_CALLERS_MAX + HTTP_CALLERS_RESERVE);
const REMEDY = `raise it to ${OPEN_FILES_AMPLE}, with LimitNOFILE or ulimit -n`;

/** The limit on open files leaves too few for callers. */
export class TooFewFiles extends Error {
  override readonly name = 'TooFewFiles';
}

export interface FileBudget {
  /** Infinite on a system without a limit. */
  readonly limit: number;
  readonly places: CallerPlaces;
  /** The connections for relays, for HTTP requests to the leader, and for those to other shards. */
  readonly dials: Readonly<Record<'relays' | 'forwards' | 'hops', DialBound>>;
}

function partOf(whole: number, share: number, least: number, max: number): number {
  return Math.min(max, Math.max(least, Math.floor(whole * share)));
}

/** The soft limit on open files, which Node has already raised to the hard one. */
export function openFilesLimit(): number {
  const report = process.report.getReport() as { userLimits?: { open_files: { soft: unknown } } };
  const soft = report.userLimits?.open_files.soft;
  return typeof soft === 'number' ? soft : Number.POSITIVE_INFINITY;
}

export function divideFiles(limit: number): FileBudget {
  const own = partOf(limit, OWN_SHARE, OWN_FILES_LEAST, OWN_FILES_MAX);
  const rest = limit - own - PEER_CONNECTIONS_MAX;
  const spare = partOf(rest, SPARE_SHARE, SPARE_CONNECTIONS_LEAST, SPARE_CONNECTIONS_MAX);
  const beyondPlaces = 2 * (spare + CLOSING_SOCKETS_MAX) + RESERVED_PLACES;
  const usable = rest - beyondPlaces - Math.min(spare, REFUSED_WAITING_MAX);
  const places = Math.min(PLACES_MAX, usable - partOf(usable, DIALS_SHARE, 0, DIALS_FIRST_MAX));
  const relays = partOf(usable - places, 1 / 2, 0, RELAYS_MAX);
  const forwards = partOf(usable - places, 1 / 4, 0, FORWARDS_MAX);
  return {
    limit,
    places: new CallerPlaces(places, spare, PORT_MAX),
    dials: {
      relays: new DialBound(relays),
      forwards: new DialBound(forwards),
      hops: new DialBound(usable - places - relays - forwards),
    },
  };
}

/** Warns if the limit lowers a bound. Throws TooFewFiles. */
export function openFileBudget(logger: Pick<Logger, 'warn'>, limit = openFilesLimit()): FileBudget {
  const given = `the limit on open files is ${limit}`;
  if (limit < OPEN_FILES_LEAST) {
    throw new TooFewFiles(`${given}, and a node needs at least ${OPEN_FILES_LEAST}; ${REMEDY}`);
  }
  const budget = divideFiles(limit);
  const [client, http] = [budget.places.greatest('client'), budget.places.greatest('http')];
  if (limit < OPEN_FILES_AMPLE) {
    const bounds = `${client} connections on the client port and ${http} on the HTTP port`;
    logger.warn(
      {},
      `${given}, so this node admits at most ${bounds}, fewer if both are busy; ${REMEDY}`,
    );
  }
  return budget;
}
