/**
 * The `overload` profile: as many connections as a node takes, all at full load, beside a quiet
 * client. From their arrival to their departure there must be no election and no lost lease.
 */
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { ErrorCode } from '../../src/schema/errors.js';
import type { Cluster } from '../../test/cluster/harness/cluster.js';
import { describeLoss, type LeaderLoss, LeaderLost } from '../cluster/leader-loss.js';
import type { Target } from '../cluster/target.js';
import { ClosedLoop } from '../loads/closed-loop.js';
import { NAMES_DEFAULT, sessionTtlMs } from '../loads/load.js';
import { Meter, OVERLOAD_CODES } from '../meters/meter.js';
import { record, say, sleep, type Window, warmUpMsFor } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import type { QuietCounts, QuietOptions } from './quiet-thread.js';
import { type Judged, type Measured, type OnNodes, plain, type Round } from './run.js';
import { warmNodes } from './run-closed.js';
import { connectionCounts } from './run-connections.js';

const MS_PER_S = 1_000;
const ELECTION_CODES = [ErrorCode.NotLeader, ErrorCode.NoQuorum, ErrorCode.UnknownOutcome];
/** Enough that no name comes round while a caller that is far behind still holds it. */
const NAMES_PER_REQUEST = 20;
/** The time in which the departure of all connections could still cause an election. */
const AFTER_LEAVING_MS = 3_000;

/** The run ends early after so many lost leaders, each of which leaves its sessions behind. */
const LOSSES_MAX = 8;

interface Stretch {
  readonly meter: Meter;
  /** Null if the leader was lost while the connections were opened. */
  readonly window: Window | null;
  readonly loss: LeaderLoss | null;
}

/** Loads the current leader for `seconds`, or until it is lost. Then all connections close. */
async function loadLeader(
  target: Target,
  options: BenchOptions,
  seconds: number,
  stem: string,
): Promise<Stretch> {
  const { connections, transport } = options;
  const place = await target.leader();
  const lost = new AbortController();
  const onLost = (why: string): void => lost.abort(why);
  const http = (target.cluster as Cluster).httpUrl(place.nodeId);
  const webSocket = transport === 'websocket' && { port: Number(new URL(http).port), transport };
  const load = new ClosedLoop({
    leader: { ...place, ...webSocket, onLost },
    connections,
    inflight: Math.max(connections, options.inflight ?? 0),
    names: Math.max(NAMES_DEFAULT, NAMES_PER_REQUEST * (options.inflight ?? 0)),
    sessionTtlMs: sessionTtlMs(options.durationS),
    stem,
    refusalCodes: [...OVERLOAD_CODES, ...ELECTION_CODES],
  });
  const whenLost = once(lost.signal, 'abort');
  await Promise.race([load.open(), whenLost]);
  let window: Window | null = null;
  if (!lost.signal.aborted) {
    window = await record(target, load, seconds, 'overload', async () => {
      load.start();
      await Promise.race([delay(seconds * MS_PER_S, undefined, { ref: false }), whenLost]);
      await Promise.race([load.stop(), whenLost]);
      if (lost.signal.aborted) await target.leader();
    });
  }
  load.leave();
  if (!lost.signal.aborted) return { meter: load.meter, window, loss: null };
  const loss = await target.watch.save(place.status, lost.signal.reason as string);
  say(describeLoss(loss));
  // The election is reported by itself, and its notices are no wrong replies.
  Object.assign(load.meter, { wrong: 0, missing: 0 });
  return { meter: load.meter, window, loss };
}

async function highestTerm(target: Target): Promise<number> {
  await target.leader();
  return Math.max(...(await target.statuses()).map(({ term }) => term));
}

async function runOverload(
  target: Target,
  options: BenchOptions,
  { build }: Round,
): Promise<Measured> {
  const meters = [await warmNodes(target, warmUpMsFor(options.durationS), 'load-warm')];
  const workerData: QuietOptions = {
    endpoints: (target.cluster as Cluster).endpoints,
    credentials: target.secured.credentials,
    client: build?.client ?? null,
  };
  const quiet = new Worker(new URL('./quiet-thread.js', import.meta.url), { workerData });
  await once(quiet, 'message');
  const termBefore = await highestTerm(target);
  const windows: Window[] = [];
  const losses: LeaderLoss[] = [];
  const sum = (field: 'ops' | 'seconds'): number => windows.reduce((all, w) => all + w[field], 0);
  // The time to reconnect after an election is not counted.
  while (
    losses.length < LOSSES_MAX &&
    (windows.length === 0 || options.durationS - sum('seconds') >= 1)
  ) {
    const seconds = options.durationS - sum('seconds');
    const { meter, window, loss } = await loadLeader(
      target,
      options,
      seconds,
      `load-${meters.length}`,
    );
    meters.push(meter);
    if (loss !== null) losses.push(loss);
    if (window !== null) windows.push(window);
    await sleep(AFTER_LEAVING_MS);
  }
  // Without a window, no leader has outlasted the arrival of the load.
  if (windows.length === 0) throw new LeaderLost(losses.at(-1) as LeaderLoss);
  // The watch is left to notice an election that no load has seen, such as one at their departure.
  target.watch.expectsElections = losses.length > 0;
  const elections = Math.max(losses.length, (await highestTerm(target)) - termBefore);
  quiet.postMessage('stop');
  const [{ held, lost }] = (await once(quiet, 'message')) as [QuietCounts];
  await quiet.terminate();
  const overload = {
    elections,
    lost_leases: lost,
    operations: sum('ops'),
    ops_per_second: Math.round(sum('ops') / sum('seconds')),
  };
  // Another build is only measured.
  const judged = (count: number): boolean | null => (build === null ? count === 0 : null);
  return {
    ...plain(windows.toSorted((a, b) => b.seconds - a.seconds)[0] as Window, { overload }),
    meters: [...meters, uncounted()],
    isRepeating: true,
    checks: [
      {
        name: 'elections',
        isKept: judged(elections),
        detail: `${elections} new terms or lost leaders`,
      },
      { name: 'quiet client', isKept: judged(lost), detail: `${lost} of ${held} leases lost` },
    ],
  };
}

/** The quiet client's requests are not counted, so the log may hold any number of them. */
function uncounted(): Meter {
  const meter = new Meter();
  meter.sent.fill(Number.POSITIVE_INFINITY);
  return meter;
}

export function overloadRound(options: BenchOptions, _: Round, measure: OnNodes): Promise<Judged> {
  connectionCounts(options);
  const security = { hasTlsAndAuth: options.transport === 'tls', hasEncryption: false };
  return measure(runOverload, { security });
}
