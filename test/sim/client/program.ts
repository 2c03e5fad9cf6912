/** The life of one client process: it connects, runs its callers, and is closed or killed. */
import type { connectWith } from '../../../src/client/connect.js';
import { type Action, actionsOf } from './actions.js';
import { AMPLE_MS, Caller, CallRecorder } from './caller.js';
import { crowd } from './crowd.js';
import type { Probe } from './history.js';
import { cycleFreeLock, largeBurst, repeatOwnRequest, standBy } from './lock-workload.js';
import { ProcessNetwork } from './network.js';
import { LOCK_PREFIX, pick } from './plan.js';
import type { SimProcess } from './process.js';
import { type StreamLog, startStream } from './read-workload.js';
import type { Scene } from './scene.js';
import { holdLongLease } from './slow-link-workload.js';

/** The entry to the client under test: the shipped one, or a copy with a planted bug. */
export type Connect = typeof connectWith;

/** In the order in which they are made. */
const PROBES = [
  'read a lock',
  'take a free lock without a session',
  'take a free lock in its session',
  'receive that grant on its stream',
];
const DRAIN_MS = 300;
const RETRY_MS = 200;
/** Enough for a healthy cluster, and less than the client needs to leave a silent connection. */
const POLL_DEADLINE_MS = 400;

function poll({ client, calls }: Caller, deadlineMs = POLL_DEADLINE_MS): Promise<unknown> {
  return calls.call({ what: 'get', deadlineMs }, () => client.get('unused/0', { deadlineMs }));
}

export class Program {
  readonly process: SimProcess;
  readonly network: ProcessNetwork;
  readonly calls: CallRecorder;
  /** Undefined until it has connected. */
  caller: Caller | undefined;
  /** It was killed, or closed when it could not count on reaching the cluster. */
  leavesLeasesToExpire = false;
  isClosed = false;
  /** Callers and probes that have not finished. */
  private tasks = 0;
  private probesDone = 0;
  private stream: StreamLog | undefined;
  private readonly connected: Promise<Caller | undefined>;

  /** `inherited`: the request ids, with their locks, that a killed predecessor was using. */
  constructor(
    private readonly scene: Scene,
    connect: Connect,
    readonly isPoller: boolean,
    inherited: ReadonlyMap<string, string> = new Map(),
  ) {
    this.process = scene.newProcess();
    this.network = new ProcessNetwork(scene.cluster, this.process, scene.conditions);
    this.calls = new CallRecorder(scene, this.process);
    this.connected = this.connect(connect);
    this.spawn(async (caller) => this.startCallers(caller, inherited));
  }

  /** Every third process lets its holders finish when it is closed. */
  private get drainTimeoutMs(): number {
    return this.process.id % 3 === 0 ? DRAIN_MS : 0;
  }

  get isIdle(): boolean {
    return this.tasks === 0;
  }

  /** Starts the work that the client must complete now that the cluster is healthy. */
  probe(): void {
    const deadlineMs = pick(this.scene.world, [POLL_DEADLINE_MS, AMPLE_MS, 10_000]);
    this.spawn(async (caller) => {
      await this.repeat(() => poll(caller));
      await this.repeat(() => cycleFreeLock(caller, LOCK_PREFIX, { deadlineMs, session: null }));
      const token = await this.repeat(() => cycleFreeLock(caller, LOCK_PREFIX, { deadlineMs }));
      // A token is the revision of its grant.
      const { stream } = this;
      const isBehind = (): boolean => stream?.isOver === false && stream.revision < (token ?? 0);
      await this.repeat(async () => (isBehind() ? undefined : true));
    });
  }

  /** Starts to poll until one read succeeds. */
  readOnce(deadlineMs: number): void {
    this.spawn((caller) => this.repeat(() => poll(caller, deadlineMs)));
  }

  probeResults(): Probe[] {
    const processId = this.process.id;
    return PROBES.map((what, at) => ({ processId, what, isDone: at < this.probesDone }));
  }

  /** Closes the client, whatever its callers are doing. */
  close(deadlineMs: number, isClusterReachable: boolean): void {
    this.process.deliver(() => {
      if (this.calls.isClosing) return;
      const boundMs = this.drainTimeoutMs + deadlineMs;
      this.calls.closeDeadlineMs = boundMs;
      this.leavesLeasesToExpire ||= !isClusterReachable || deadlineMs < AMPLE_MS;
      void this.connected.then(async (caller) => {
        const spec = { what: `close (deadline ${deadlineMs})`, deadlineMs: boundMs };
        await this.calls.call(spec, async () => caller?.client.close({ deadlineMs }));
        const { id: processId, armedTimers: timers, isKilled } = this.process;
        const sockets = this.network.sockets.size;
        if (!isKilled) this.scene.history.leftovers.push({ processId, timers, sockets });
        this.isClosed = true;
      });
    });
  }

  /** Cuts the process off for good. Its client is closed only to free what it holds in memory. */
  kill(): void {
    this.process.isKilled = true;
    for (const socket of this.network.sockets) {
      if (this.scene.world.chance(0.5)) socket.reset();
    }
    this.close(1, false);
  }

  private async connect(connect: Connect): Promise<Caller | undefined> {
    const { cluster, world } = this.scene;
    const { drainTimeoutMs } = this;
    const fixture = { clock: this.process, dial: this.network.dial };
    const endpoints = cluster.nodes.map(({ nodeId }) => `sim:${nodeId}`);
    await this.process.sleep(world.between(0, 50));
    while (!this.calls.isClosing) {
      const given = endpoints.slice(world.between(0, 2));
      const options = { endpoints: given, deadlineMs: AMPLE_MS, drainTimeoutMs };
      const spec = { what: 'connect', deadlineMs: AMPLE_MS };
      const client = await this.calls.call(spec, () => connect(options, fixture));
      if (client === undefined) continue;
      this.caller = new Caller(this.calls, client);
      break;
    }
    return this.caller;
  }

  private startCallers(caller: Caller, inherited: ReadonlyMap<string, string>): void {
    const { world, plan } = this.scene;
    if (!caller.isActive) return;
    if (world.chance(0.4)) this.stream = startStream(caller);
    if (this.isPoller) {
      this.startCaller([poll], 600);
      return;
    }
    if (plan.hasCrowd && this.process.id === 1) this.spawn(crowd);
    const standbyOptions = world.chance(0.5) ? { session: null } : {};
    if (world.chance(0.2)) this.spawn(() => standBy(caller, standbyOptions));
    if (plan.hasLargeBurst && this.process.id === 1) this.spawn(largeBurst);
    if (plan.theme === 'slow links') this.spawn(holdLongLease);
    for (const request of inherited) this.spawn(() => repeatOwnRequest(caller, request));
    const actions = actionsOf(plan);
    for (let count = 0; count < plan.callers; count += 1) this.startCaller(actions, 150);
  }

  private startCaller(actions: readonly Action[], restMsMax: number): void {
    const { world } = this.scene;
    this.spawn(async (caller) => {
      while (caller.isActive) {
        await pick(world, actions)(caller);
        await this.process.sleep(world.between(0, restMsMax));
      }
    });
  }

  /** Repeats one probe until it gives a value. */
  private async repeat<T>(probe: () => Promise<T | undefined>): Promise<T | undefined> {
    while (!this.calls.isClosing) {
      const value = await probe();
      if (value !== undefined) {
        this.probesDone += 1;
        return value;
      }
      await this.process.sleep(RETRY_MS);
    }
    return undefined;
  }

  /** A task that throws is an unhandled rejection, which fails the seed. */
  private spawn(task: Action): void {
    this.tasks += 1;
    void this.connected
      .then((caller) => caller && task(caller))
      .finally(() => {
        this.tasks -= 1;
      });
  }
}
