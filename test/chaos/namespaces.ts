/**
 * Gives each node a network namespace on a shared bridge; concurrent runs use different slots. A
 * link is cut one way by a blackhole route in the sender's namespace. A cut that fails throws, so
 * that it is not counted as an injected fault.
 */
import { spawnSync } from 'node:child_process';

const SLOTS = 20;
/** The last byte of the address that this process has on the bridge. */
export const OWN_HOST = 254;
/** A port where nobody listens: who reaches the other side is refused. */
const NO_PORT = 9;
const PROBE_MS = 700;

/** Ends with 0 when the address was reached: a refusal is an answer. */
const PROBE = `
const socket = require('node:net').connect(${NO_PORT}, process.argv[1]);
const end = (status) => process.exit(status);
socket.on('connect', () => end(0));
socket.on('error', ({ code }) => end(code === 'ECONNREFUSED' ? 0 : 3));
setTimeout(() => end(4), ${PROBE_MS});
`;

function run(...words: string[]): string {
  const [command = '', ...rest] = words;
  const result = spawnSync(command, rest, { encoding: 'utf8' });
  if (result.status === 0) return '';
  return `${words.join(' ')}: ${result.error?.message ?? result.stderr.trim()}`;
}

function must(...words: string[]): void {
  const fault = run(...words);
  if (fault !== '') throw new Error(fault);
}

/** True when a run that ended has left this bridge behind. */
function isOrphan(bridge: string): boolean {
  const shown = spawnSync('ip', ['-o', 'link', 'show', 'dev', bridge], { encoding: 'utf8' });
  const pid = Number(/alias pid-(\d+)/.exec(shown.stdout)?.[1] ?? 0);
  if (pid === 0) return false; // it is being made
  try {
    process.kill(pid, 0);
    return false;
  } catch {
    return true;
  }
}

export class Namespaces {
  /** The links that are cut, as `from to`, and how many cuts each has. */
  private readonly cuts = new Map<string, number>();

  private constructor(
    private readonly nodes: readonly number[],
    private readonly slot: number,
  ) {}

  /** Makes them, or says why not. Throws when a link that is cut is not, or goes on to be. */
  static open(nodes: readonly number[]): Namespaces | string {
    let fault = '';
    for (let slot = 1; slot <= SLOTS; slot += 1) {
      const namespaces = new Namespaces(nodes, slot);
      if (isOrphan(namespaces.bridge)) namespaces.clearOrphan();
      fault = run('ip', 'link', 'add', namespaces.bridge, 'type', 'bridge');
      if (fault.includes('exists')) continue;
      if (fault !== '') return fault;
      try {
        namespaces.build();
      } catch (error) {
        namespaces.close();
        fault = error instanceof Error ? error.message : String(error);
        if (fault.includes('exists')) continue; // left by another run: no lack of permission
        return fault;
      }
      try {
        namespaces.probe();
      } catch (error) {
        namespaces.close();
        throw error;
      }
      return namespaces;
    }
    throw new Error(`cut links: all ${SLOTS} slots are taken: ${fault}`);
  }

  host(nodeId: number): string {
    return `${this.network}.${nodeId}`;
  }

  prefix(nodeId: number): string[] {
    return ['ip', 'netns', 'exec', this.name(nodeId)];
  }

  /**
   * What `from` sends to `to` is lost from now on. Throws when that cannot be done. Returns what
   * ends this cut; the link works again when its last cut has ended.
   */
  cut(from: number, to: number): () => void {
    const { name } = this;
    must('ip', '-n', name(from), 'route', 'replace', 'blackhole', `${this.host(to)}/32`);
    const link = `${from} ${to}`;
    this.cuts.set(link, (this.cuts.get(link) ?? 0) + 1);
    return () => {
      const cuts = this.cuts.get(link) ?? 0;
      if (cuts === 1) this.restore(link);
      else if (cuts > 1) this.cuts.set(link, cuts - 1);
    };
  }

  /** Every node reaches every other. Throws when that cannot be done. */
  heal(): void {
    for (const link of this.cuts.keys()) this.restore(link);
  }

  /** From now on, each node and OWN_HOST send to the others through a TUN device of their own. */
  routeThrough(deviceOf: (host: number) => string): void {
    for (const host of [...this.nodes, OWN_HOST]) {
      const device = deviceOf(host);
      const ip = host === OWN_HOST ? ['ip'] : ['ip', '-n', this.name(host)];
      if (host !== OWN_HOST) must('ip', 'link', 'set', device, 'netns', this.name(host));
      must(...ip, 'link', 'set', device, 'up', 'txqueuelen', '10000');
      // The two halves of the network take precedence over the route to the bridge.
      for (const half of [`${this.network}.0/25`, `${this.network}.128/25`]) {
        must(...ip, 'route', 'add', half, 'dev', device, 'src', this.host(host));
      }
      if (host === OWN_HOST) continue;
      // Otherwise new connections would inherit the round trips of links that have since changed.
      must(...this.prefix(host), 'sh', '-c', 'echo 1 >/proc/sys/net/ipv4/tcp_no_metrics_save');
    }
  }

  close(): void {
    for (const nodeId of this.nodes) {
      // A namespace outlives its name while it has a socket, and would keep the link's name taken.
      run('ip', 'link', 'del', this.outside(nodeId));
      run('ip', 'netns', 'del', this.name(nodeId));
    }
    run('ip', 'link', 'del', this.bridge);
  }

  private restore(link: string): void {
    const [from, to] = link.split(' ').map(Number) as [number, number];
    must('ip', '-n', this.name(from), 'route', 'del', 'blackhole', `${this.host(to)}/32`);
    this.cuts.delete(link);
  }

  /** One run at a time, by a name that only one can make: a second would clear the first's own. */
  private clearOrphan(): void {
    const claim = `hfclear${this.slot}`;
    if (run('ip', 'link', 'add', claim, 'type', 'bridge') !== '') return;
    if (isOrphan(this.bridge)) this.close();
    run('ip', 'link', 'del', claim);
  }

  private outside(nodeId: number): string {
    return `hfv${this.slot}-${nodeId}`;
  }

  private get bridge(): string {
    return `hfchaos${this.slot}`;
  }

  private get network(): string {
    return `10.77.${this.slot}`;
  }

  private readonly name = (nodeId: number): string => `hfchaos${this.slot}-${nodeId}`;

  private build(): void {
    const { bridge } = this;
    must('ip', 'link', 'set', bridge, 'alias', `pid-${process.pid}`);
    must('ip', 'addr', 'add', `${this.network}.${OWN_HOST}/24`, 'dev', bridge);
    must('ip', 'link', 'set', bridge, 'up');
    for (const nodeId of this.nodes) {
      const name = this.name(nodeId);
      const outside = this.outside(nodeId);
      must('ip', 'netns', 'add', name);
      const pair = ['type', 'veth', 'peer', 'name', 'eth0', 'netns', name];
      must('ip', 'link', 'add', outside, ...pair);
      must('ip', 'link', 'set', outside, 'master', bridge);
      must('ip', 'link', 'set', outside, 'up');
      must('ip', '-n', name, 'addr', 'add', `${this.host(nodeId)}/24`, 'dev', 'eth0');
      must('ip', '-n', name, 'link', 'set', 'eth0', 'up');
      must('ip', '-n', name, 'link', 'set', 'lo', 'up');
    }
  }

  /** Cuts one link either way and looks. Throws when it was not cut, or is not whole. */
  private probe(): void {
    const [here, there] = this.nodes as [number, number];
    this.demand(here, there, true, 'before a cut');
    this.cut(here, there);
    this.demand(here, there, false, 'with the way there cut');
    this.heal();
    this.cut(there, here);
    this.demand(here, there, false, 'with the way back cut');
    this.heal();
    this.demand(here, there, true, 'after a cut');
  }

  private demand(from: number, to: number, isReached: boolean, when: string): void {
    const words = [...this.prefix(from), process.execPath, '-e', PROBE, this.host(to)];
    // A link that has just come up may take a moment.
    for (let look = 0; look < 5; look += 1) {
      if ((run(...words) === '') === isReached) return;
    }
    const found = isReached ? 'does not reach' : 'reaches';
    throw new Error(`cut links: ${when} node ${from} ${found} node ${to}`);
  }
}
