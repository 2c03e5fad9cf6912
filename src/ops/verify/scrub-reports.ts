/**
 * Requests a disk scrub from each node over HTTP and collects the results. Nodes that do not answer
 * or do not scrub are reported as such.
 */

import { setTimeout as delay } from 'node:timers/promises';
import type { OnProgress } from '../../storage/progress.js';
import { FaultKind } from '../../storage/scrub/fault.js';
import type { RepairRequest } from '../../storage/scrub/scrub-status.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { type HttpOptions, requestJson } from '../cluster/http-request.js';
import { Check, type Findings, WAIT_LONGER } from './finding.js';

/** The answer of /v1/cluster/scrub. */
export interface ScrubAnswer {
  readonly node: number;
  readonly enabled: boolean;
  readonly running: boolean;
  readonly paused: boolean;
  readonly passes: number;
  readonly bytes: number;
  readonly failure: string | null;
  readonly age_ms: number;
  readonly segments: number;
  readonly snapshots: number;
  readonly faults: readonly {
    readonly kind: string;
    readonly file: string;
    readonly index: number;
    readonly found: string;
  }[];
  readonly asked_pass: number | null;
}

export interface ScrubReport {
  readonly address: string;
  /** Null if the node did not answer. */
  readonly answer: ScrubAnswer | null;
  /** Why the node did not answer or its scrub failed; otherwise ''. */
  readonly reason: string;
  /** Damaged history files that a repair removed. */
  readonly repaired: readonly string[];
}

const POLL_MS = 100;

interface PassOptions extends HttpOptions {
  /** Called with the bytes that a node has scrubbed since it was last asked. */
  readonly onRead: (bytes: number) => void;
}

/** GET, or POST where there is a body. */
function ask(
  endpoint: Endpoint,
  route: 'scrub' | 'repair',
  body: object | null,
  options: HttpOptions,
): Promise<ScrubAnswer> {
  return requestJson(endpoint, `/v1/cluster/${route}`, body, options);
}

/** Starts a scrub pass and waits for its end. It times out only if the pass makes no progress. */
async function passNow(
  endpoint: Endpoint,
  options: PassOptions,
  repair: RepairRequest | null,
): Promise<ScrubAnswer> {
  let answer = await ask(endpoint, repair === null ? 'scrub' : 'repair', repair ?? {}, options);
  const wanted = answer.asked_pass ?? 0;
  let { bytes } = answer;
  let movedAtMs = performance.now();
  while (answer.passes < wanted) {
    await delay(POLL_MS);
    const polled = await ask(endpoint, 'scrub', null, options);
    // Behind a load balancer another node may answer; its passes do not count.
    if (polled.node === answer.node) answer = polled;
    if (answer.bytes !== bytes) movedAtMs = performance.now();
    options.onRead(Math.max(0, answer.bytes - bytes));
    bytes = answer.bytes;
    if (performance.now() - movedAtMs <= options.timeoutMs) continue;
    const state = answer.paused ? 'is paused: the node is behind' : 'makes no progress';
    throw new Error(`its scrub ${state}; ${WAIT_LONGER}`);
  }
  return answer;
}

function reasonOf(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  return code ?? message;
}

function damagedHistory({ faults }: ScrubAnswer): string[] {
  const ofHistory = faults.filter(({ kind }) => kind === FaultKind.History);
  return [...new Set(ofHistory.map(({ file }) => file))];
}

async function reportOf(
  endpoint: Endpoint,
  isPassWanted: boolean,
  options: PassOptions,
  repair: RepairRequest | null,
): Promise<ScrubReport> {
  const address = formatEndpoint(endpoint);
  try {
    const found = isPassWanted
      ? await passNow(endpoint, options, null)
      : await ask(endpoint, 'scrub', null, options);
    const damaged = damagedHistory(found);
    const isRepairDue = repair !== null && damaged.length > 0;
    const answer = isRepairDue ? await passNow(endpoint, options, repair) : found;
    const repaired = damaged.filter((file) => !damagedHistory(answer).includes(file));
    return { address, answer, reason: answer.failure ?? '', repaired };
  } catch (error) {
    return { address, answer: null, reason: reasonOf(error), repaired: [] };
  }
}

/** Queries every node. Damage becomes a finding unless `repair` removes it. */
export async function readScrubs(
  endpoints: readonly Endpoint[],
  isPassWanted: boolean,
  given: HttpOptions & { readonly onProgress?: OnProgress },
  findings: Findings,
  repair: RepairRequest | null = null,
): Promise<ScrubReport[]> {
  let done = 0;
  const onRead = (bytes: number): void => {
    done += bytes;
    given.onProgress?.({ step: 'scrubbing the disks', unit: 'bytes', done });
  };
  const options = { ...given, onRead };
  const asked = endpoints.map((endpoint) => reportOf(endpoint, isPassWanted, options, repair));
  const reports = await Promise.all(asked);
  for (const { answer } of reports) {
    for (const { file, index, found } of answer?.faults ?? []) {
      const location = index === 0 ? file : `${file}, index ${index}`;
      findings.add(Check.Scrub, `node ${answer?.node}: ${location}`, found);
    }
  }
  return reports;
}
