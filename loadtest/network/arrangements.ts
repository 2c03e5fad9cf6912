/** What stands between the clients and the nodes during one scene: nothing, HAProxy or a quota. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import net from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { waitFor } from '../../test/cluster/harness/wait-for.js';
import { endOf } from '../peers/peer.js';
import type { Network } from './network.js';
import {
  type ArrangementName,
  BALANCER_HOST,
  CLIENT_HOSTS,
  type ClientName,
  cut,
  isHttp,
  SERVERS,
} from './plan.js';
import type { Service } from './services.js';
import type { Worker } from './workers.js';

const BINARY_PORT = 7401;
const HTTP_PORT = 7501;

/** The clients reach the nodes directly. */
export class Arrangement {
  /** False if the clients cannot choose their node. */
  readonly isDirect: boolean = true;

  /** @param gate if given, the only node that the clients can reach until they are ready */
  constructor(
    protected readonly network: Network,
    protected readonly service: Service,
    protected readonly gate: number | undefined,
  ) {}

  protected get others(): number[] {
    return this.gate === undefined ? [] : SERVERS.filter((nodeId) => nodeId !== this.gate);
  }

  endpoints(order: readonly number[], client: ClientName): string[] {
    return order.map((nodeId) => this.service.endpoint(nodeId, client));
  }

  /** Runs before the workers start. */
  async begin(): Promise<void> {
    await this.network.set(cut(this.others, CLIENT_HOSTS));
  }

  /** Runs before the fault. With a gate the leader stays out of reach, or all would go there. */
  async onReady(_workers: readonly Worker[], leaderId: number): Promise<void> {
    const followers = this.others.filter((nodeId) => nodeId !== leaderId);
    await this.network.set({ from: followers, to: CLIENT_HOSTS });
  }

  /** Runs after the workers have ended. */
  end(): Promise<void> {
    return this.network.heal();
  }
}

/** Each client's address may have the binary connections that it has, and one to spare. */
class UnderQuota extends Arrangement {
  private readonly addresses: string[] = [];

  override async onReady(workers: readonly Worker[], leaderId: number): Promise<void> {
    for (const { host } of workers.filter(({ client }) => !isHttp(client))) {
      const address = this.network.namespaces.host(host);
      this.addresses.push(address);
      await this.service.setQuota?.(address, (await this.network.connections(host)).length + 1);
    }
    await super.onReady(workers, leaderId);
  }

  override async end(): Promise<void> {
    await super.end();
    for (const address of this.addresses) await this.service.setQuota?.(address);
  }
}

/** The clients reach only HAProxy. Its settings are those of docs/deploy/haproxy.cfg. */
class BehindHaproxy extends Arrangement {
  override readonly isDirect = false;
  private readonly directory = mkdtempSync(path.join(tmpdir(), 'haproxy-'));
  private readonly socket = path.join(this.directory, 'admin');
  private process: ChildProcess | undefined;
  private readonly kill = (): unknown => this.process?.kill('SIGKILL');

  override endpoints(_order: readonly number[], client: ClientName): string[] {
    const host = this.network.namespaces.host(BALANCER_HOST);
    return [isHttp(client) ? `http://${host}:${HTTP_PORT}` : `${host}:${BINARY_PORT}`];
  }

  override async begin(): Promise<void> {
    const file = path.join(this.directory, 'haproxy.cfg');
    writeFileSync(file, this.config);
    const [program = '', ...words] = this.network.namespaces.prefix(BALANCER_HOST);
    this.process = spawn(program, [...words, 'haproxy', '-db', '-f', file], { stdio: 'ignore' });
    process.on('exit', this.kill);
    await this.network.set(cut(SERVERS, CLIENT_HOSTS));
    await waitFor('HAProxy', () => this.command('show info'));
  }

  override async onReady(): Promise<void> {
    for (const nodeId of this.others) {
      await this.command(`set weight binary/node${nodeId} 1; set weight http/node${nodeId} 1`);
    }
  }

  override async end(): Promise<void> {
    process.off('exit', this.kill);
    if (this.process !== undefined) await endOf(this.process);
    await super.end();
  }

  private get config(): string {
    const servers = (client: ClientName): string[] =>
      SERVERS.map((nodeId) => {
        const address = this.service.endpoint(nodeId, client).replace('http://', '');
        const { port } = new URL(this.service.endpoint(nodeId, 'go'));
        const weight = Number(!this.others.includes(nodeId));
        return `server node${nodeId} ${address} check port ${port} inter 1s weight ${weight}`;
      });
    const timeouts = ['connect 2s', 'check 2s', 'client 65m', 'server 65m'];
    const common = ['balance leastconn', 'option httpchk GET /readyz', 'option redispatch 1'];
    const http = ['mode http', 'option abortonclose', 'option http-no-delay'];
    return [
      ['global', `stats socket ${this.socket} level admin`, 'maxconn 1000'],
      ['defaults', ...timeouts.map((each) => `timeout ${each}`), ...common],
      ['listen binary', 'mode tcp', `bind :${BINARY_PORT}`, ...servers('typescript')],
      ['listen http', ...http, `bind :${HTTP_PORT}`, ...servers('go')],
    ]
      .map((lines) => `${lines.join('\n  ')}\n`)
      .join('');
  }

  private command(line: string): Promise<string> {
    return text(net.connect(this.socket).end(`${line}\n`));
  }
}

export const ARRANGEMENT_OF: Readonly<Record<ArrangementName, typeof Arrangement>> = {
  plain: Arrangement,
  haproxy: BehindHaproxy,
  quota: UnderQuota,
};
