/**
 * Runs one drill on an existing cluster: measures the service, runs the scenario, waits for
 * recovery, verifies the result and builds the record.
 */

import { randomBytes } from 'node:crypto';
import path from 'node:path';
import { ClusterPin } from '../../client/connection/cluster-pin.js';
import { type Client, connect, HoldfastError, type LockView } from '../../client/index.js';
import { ClusterReporter } from '../../guards/index.js';
import { Commands } from '../../schema/commands.js';
import type { CleanupStack } from '../../server/cleanup-stack.js';
import type { Json } from '../../views/event-json.js';
import { explanationOf } from '../../views/explain/lock.js';
import { operationOf } from '../../wire/client/encode.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { openPages } from '../audit-export/source.js';
import type { CommandCredentials } from '../cluster/credentials.js';
import { withLeader } from '../cluster/leader-call.js';
import { CliError } from '../terminal/exit-codes.js';
import { Actor, type ActorPlan } from './actor.js';
import type { Drill, Stage } from './drill.js';
import { Ledger } from './ledger.js';
import { type RecoveryRecord, recordOf, type ServiceRecord } from './record.js';
import { Resource } from './resource.js';
import { missingOf, type Service, worstOf } from './service.js';
import { SteadyLoad } from './steady-load.js';
import { TEST_DESCRIPTIONS, type TestMode } from './test-mode.js';
import { Timeline } from './timeline.js';
import { verify } from './verdict.js';

/** The prefix of all locks that drills take. */
export const RESERVED_PREFIX = 'holdfast-drill/';

export interface ScenarioRun {
  /** The part of its lock names that is unique to the run; random by default. */
  readonly id?: string | undefined;
  readonly drill: Pick<Drill, 'title' | 'protection'> & { readonly name: string };
  /** Client address of every node. */
  readonly endpoints: readonly Endpoint[];
  readonly credentials?: CommandCredentials | undefined;
  /** The directory for the guarded resource. */
  readonly directory: string;
  /** True if `directory` is kept afterwards. */
  readonly isKept: boolean;
  /** True if nothing else uses the cluster. */
  readonly isOwn: boolean;
  readonly test: TestMode;
  readonly cleanup: CleanupStack;
}

/** The length of a measurement window, and the number of windows before the scenario. */
const WINDOW_MS = 600;
const WINDOWS_BEFORE = 3;
/** A test expects a check to fail, so it needs no accurate baseline. */
const WINDOWS_BEFORE_TEST = 1;
/** How long the service may take to recover and the nodes to agree. Tests wait less. */
const PATIENCE_MS = 45_000;
const PATIENCE_TEST_MS = 4_000;
const CONNECT_MS = 30_000;
const FINAL_READ_MS = 5_000;

/** The first revision that can belong to this drill. */
async function nextRevision({ endpoints, credentials }: ScenarioRun): Promise<number> {
  const options = {
    endpoints,
    timeoutMs: CONNECT_MS,
    isTimeoutGiven: true,
    cluster: new ClusterPin(),
    credentials,
  };
  const pages = openPages(options, new AbortController().signal);
  try {
    return (await pages.page({ prefix: '', from: null, limit: 1, waitMs: 0 }))?.next ?? 1;
  } finally {
    pages.close();
  }
}

async function measureBefore(load: SteadyLoad, count: number): Promise<Service> {
  const windows: Service[] = [];
  while (windows.length < count) windows.push(await load.window(WINDOW_MS));
  return worstOf(windows);
}

/** Measures windows until one matches the baseline or `patienceMs` has passed. */
async function measureAfter(
  load: SteadyLoad,
  before: Service,
  playedMs: number,
  patienceMs: number,
): Promise<ServiceRecord> {
  const overMs = performance.now();
  for (;;) {
    const after = await load.window(WINDOW_MS);
    const missing = missingOf(before, after);
    const backAfterMs = performance.now() - overMs;
    if (missing.length > 0 && backAfterMs < patienceMs) continue;
    const longestGapMs = load.longestGap(playedMs);
    return { before, after, missing, backAfterMs, longestGapMs };
  }
}

/** Runs the scenario. If it cannot continue, the error is recorded as a failed check. */
async function playTo(stage: Stage, play: (stage: Stage) => Promise<void>): Promise<void> {
  const what = 'the scenario runs to completion';
  try {
    await play(stage);
    stage.timeline.check(what, true, `${stage.timeline.steps.length} steps`);
  } catch (error) {
    if (!(error instanceof CliError) && !(error instanceof HoldfastError)) throw error;
    stage.timeline.record(`the scenario failed: ${error.code}`);
    stage.timeline.check(what, false, `${error.code}: ${error.message}`);
  }
}

/** Reads the lock's final state and its explanation; null if the cluster does not answer. */
async function readFinalState(
  client: Client,
  { endpoints, credentials }: ScenarioRun,
  lock: string,
): Promise<{ readonly view: LockView | null; readonly explanation: Json | null }> {
  const options = {
    endpoints,
    timeoutMs: FINAL_READ_MS,
    isTimeoutGiven: true,
    cluster: new ClusterPin(),
    credentials,
  };
  try {
    const view = await client.get(lock, { deadlineMs: FINAL_READ_MS });
    const operation = operationOf(Commands.Explain, { name: lock });
    const reply = await withLeader(options, (call) => call.request(operation));
    return { view, explanation: explanationOf(reply, lock) };
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    return { view: null, explanation: null };
  }
}

/** Starts the actors of one run and kills them afterwards. */
class Actors {
  private readonly actors: Actor[] = [];

  constructor(
    private readonly stage: Omit<Stage, 'startActor'>,
    private readonly cleanup: CleanupStack,
    private readonly credentials: CommandCredentials | undefined,
  ) {}

  async startActor(plan: Pick<ActorPlan, 'ttlMs'> & Partial<ActorPlan>): Promise<Actor> {
    const { endpoints, lock, operationId, resource, isProtected, ledger } = this.stage;
    const whole: ActorPlan = {
      endpoints: endpoints.map(formatEndpoint),
      lock,
      requestId: operationId,
      file: resource.file,
      isGuarded: isProtected,
      onlyNode: null,
      ...plan,
    };
    const actor = await Actor.start(
      whole,
      (started) => {
        this.actors.push(started);
        this.cleanup.add(() => started.end());
      },
      this.credentials,
    );
    const { token, revision } = actor;
    ledger.granted({ name: whole.lock, token, revision }, whole.requestId);
    return actor;
  }

  close(): void {
    for (const actor of this.actors) actor.end();
  }
}

/** Runs a drill. Rejects only if it could not start. */
export async function runScenario(
  scenarioRun: ScenarioRun,
  play: (stage: Stage) => Promise<void>,
): Promise<RecoveryRecord> {
  const { drill, endpoints, directory, isOwn, test, cleanup, credentials } = scenarioRun;
  const { id = randomBytes(4).toString('hex') } = scenarioRun;
  const prefix = `${RESERVED_PREFIX}${drill.name}/${id}/`;
  const isProtected = test !== 'unprotected';
  const startedAt = new Date();
  const timeline = new Timeline();
  const addresses = endpoints.map(formatEndpoint);
  await using client = await connect({
    ...credentials,
    endpoints: addresses,
    deadlineMs: CONNECT_MS,
  });
  const resource = await Resource.open(path.join(directory, 'resource.sqlite'), isProtected);
  const load = await SteadyLoad.start(endpoints, `${RESERVED_PREFIX}load/${id}/`, credentials);
  const [lock, operationId, ledger] = [`${prefix}lock`, `drill/${drill.name}/${id}`, new Ledger()];
  const reporter = isOwn ? new ClusterReporter(client.admin) : null;
  const named = { lock, prefix, operationId };
  const recorders = { timeline, ledger, reporter };
  const bare = { endpoints, client, resource, load, isProtected, ...named, ...recorders };
  const actors = new Actors(bare, cleanup, credentials);
  const stage: Stage = { ...bare, startActor: (plan) => actors.startActor(plan) };
  const patienceMs = test === '' ? PATIENCE_MS : PATIENCE_TEST_MS;
  try {
    const from = isOwn ? 1 : await nextRevision(scenarioRun);
    const before = await measureBefore(load, test === '' ? WINDOWS_BEFORE : WINDOWS_BEFORE_TEST);
    timeline.record(`${endpoints.length} nodes serve, and the baseline is measured`);
    const playedMs = performance.now();
    await playTo(stage, play);
    actors.close();
    const service = await measureAfter(load, before, playedMs, patienceMs);
    await load.close();
    const evidence = { endpoints, client, ledger, resource, lock, prefix, from, isOwn, patienceMs };
    const findings = await verify({ ...evidence, credentials, hidesEvent: test === 'gap' });
    return recordOf({
      drill: drill.name,
      title: drill.title,
      protection: drill.protection,
      test: TEST_DESCRIPTIONS[test],
      startedAt,
      timeline,
      operationId,
      lock,
      findings,
      ...(await readFinalState(client, scenarioRun, lock)),
      service,
      repeated: load.repeated,
      directory: scenarioRun.isKept ? directory : '',
    });
  } finally {
    actors.close();
    await load.close();
    resource.close();
  }
}
