/** Runs scenarios against clusters that it starts at their first use. */
import type { ClusterOptions } from '../cluster/harness/cluster.js';
import type { TestClock } from '../cluster/harness/test-clock.js';
import { Sharded } from '../cluster/shards/sharded.js';
import { Adapter, ClientError } from './adapter.js';
import { BATCHES } from './scenarios/batches.js';
import { CROWDS } from './scenarios/crowds.js';
import { DEADLINES } from './scenarios/deadlines.js';
import { FAILURES } from './scenarios/failures.js';
import { FEATURES } from './scenarios/features.js';
import { LEASES } from './scenarios/leases.js';
import { NAMESPACES } from './scenarios/namespaces.js';
import { OUTAGES } from './scenarios/outages.js';
import { PROCESSES } from './scenarios/processes.js';
import { REQUESTS } from './scenarios/requests.js';
import { ROUTES } from './scenarios/routes.js';
import { SECURED } from './scenarios/secured.js';
import { SHORTAGES } from './scenarios/shortages.js';
import { STREAMS } from './scenarios/streams.js';
import { TICKETS } from './scenarios/tickets.js';
import { USER_CODE } from './scenarios/user-code.js';
import { WAITS } from './scenarios/waits.js';
import { LONG_MS, NotApplicable, type Scenario, Scene, type Subject } from './scene.js';
import type { Teardown } from './teardown.js';

/** Those that wait longest come first, so that others run meanwhile. */
export const SCENARIOS = [
  WAITS,
  ROUTES,
  FAILURES,
  REQUESTS,
  DEADLINES,
  LEASES,
  FEATURES,
  STREAMS,
  NAMESPACES,
  TICKETS,
  CROWDS,
  BATCHES,
  PROCESSES,
  OUTAGES,
  SECURED,
  USER_CODE,
  SHORTAGES,
].flat();

/** A scenario hangs if it neither ends nor reports progress for this long. */
const SCENARIO_MS_MAX = 150_000;
/** Scenarios mostly wait, so several run at once. */
const LANES = 4;

export interface Outcome {
  readonly status: 'passed' | 'failed' | 'not applicable';
  readonly detail: string;
}

async function unlessHung<T>(work: Promise<T>, scene?: Scene): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const hung = new Promise<never>((_, reject) => {
    timer = setTimeout(reject, SCENARIO_MS_MAX, new Error(`no result in ${SCENARIO_MS_MAX} ms`));
  });
  if (scene) scene.onProgress = () => timer?.refresh();
  return Promise.race([work, hung]).finally(() => clearTimeout(timer));
}

/** Asks an adapter which protocol its client speaks. */
export async function subjectOf(command: readonly string[]): Promise<Subject> {
  const adapter = new Adapter(command);
  const hello = await unlessHung(adapter.call('hello')).finally(() => adapter.signal('SIGKILL'));
  if (['http', 'binary'].includes(hello?.protocol)) {
    return { command, protocol: hello.protocol, features: hello.features ?? [] };
  }
  throw new Error(`the adapter's protocol is ${hello?.protocol}; it must be "http" or "binary"`);
}

async function inLanes<T>(items: readonly T[], run: (item: T) => Promise<void>) {
  const queue = items.values();
  const lane = async (): Promise<void> => {
    for (const item of queue) await run(item);
  };
  await Promise.all(Array.from({ length: LANES }, lane));
}

export class Suite {
  private readonly sites = new Map<boolean, Promise<Sharded>>();

  constructor(
    private readonly test: Teardown,
    readonly clock: TestClock,
    private readonly clusterOptions: ClusterOptions = {},
  ) {}

  /** Calls `run` for each item: in lanes, and then one at a time for the exclusive scenarios. */
  async schedule<T>(
    items: readonly T[],
    scenarioOf: (item: T) => Scenario,
    run: (item: T) => Promise<void>,
  ): Promise<void> {
    const isExclusive = (item: T) => {
      const scenario = scenarioOf(item);
      return scenario.isExclusive || (scenario.passesTime && this.clock.isSkipping);
    };
    await inLanes(
      items.filter((item) => !isExclusive(item)),
      run,
    );
    for (const item of items.filter(isExclusive)) await run(item);
  }

  async runAll(
    subject: Subject,
    scenarios: readonly Scenario[],
    report: (scenario: Scenario, outcome: Outcome & { readonly seconds: number }) => void,
  ): Promise<void> {
    const run = async (each: Scenario): Promise<void> => {
      const startMs = performance.now();
      const outcome = await this.run(subject, each);
      report(each, { ...outcome, seconds: (performance.now() - startMs) / 1_000 });
    };
    await this.schedule(scenarios, (each) => each, run);
  }

  async run(subject: Subject, scenario: Scenario): Promise<Outcome> {
    const isSecured = scenario.isSecured ?? false;
    if (!this.sites.has(isSecured)) this.sites.set(isSecured, this.start(isSecured));
    const shards = await this.sites.get(isSecured)!;
    // This client keeps the real time, so its session outlasts the skips of one scenario only.
    await using direct = await shards.connect();
    const scene = new Scene(subject, this.clock, shards, direct);
    try {
      await unlessHung(scenario.run(scene), scene).finally(() => scene.close());
      return { status: 'passed', detail: '' };
    } catch (error) {
      const { message } = error as Error;
      if (error instanceof NotApplicable) return { status: 'not applicable', detail: message };
      const code = error instanceof ClientError ? error.code : undefined;
      return { status: 'failed', detail: [code, scene.part, message].filter(Boolean).join(': ') };
    }
  }

  private start(isSecured: boolean): Promise<Sharded> {
    // A session with the usual TTL would need renewals, which could hide a wrong deadline.
    // After a skipped deadline, a cancel must still find the result of its acquire.
    const settings = { sessionTtlMsDefault: LONG_MS, resultRetentionMs: LONG_MS };
    const options = {
      test: this.test,
      settings,
      hasSteadyLeader: true,
      ...this.clock.clusterOptions,
      ...this.clusterOptions,
    };
    return isSecured
      ? Sharded.start({ ...options, tls: 'required', auth: true }, 2)
      : Sharded.start({ ...options, nodes: 3 }, 1);
  }
}
