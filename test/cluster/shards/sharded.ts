/**
 * Real clusters as the shards main, s1, s2 and so on, driven through the CLI. With TLS they share
 * main's CA.
 *
 *     const shards = await Sharded.start({ test: t }, 2);
 *     await shards.json('shard', 'move', 'eu/', '--to', 's1');
 */

import { cpSync, existsSync, mkdtempSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { connect } from '../../../src/client/index.js';
import { setUpAdministrator } from '../../../src/ops/local-cluster/local-administrator.js';
import { runInProcess } from '../harness/cli-in-process.js';
import {
  CLUSTER_START_MS_MAX,
  Cluster,
  type ClusterOptions,
  type HarnessTest,
} from '../harness/cluster.js';
import { json, memberArguments } from '../harness/restored-cluster.js';

type Options = ClusterOptions & { readonly test: HarnessTest };

export const WHY = { actor: 'test', reason: 'shards' };
/** Terms that no slow machine runs out of. */
export const LONG = { ttlMs: 600_000, waitMs: 600_000, deadlineMs: 60_000 };

export class Sharded {
  /** The tokens of the restores since the last rejoin. */
  readonly joinFlags: string[] = [];
  readonly clusters = new Map<string, Cluster>();
  /** The flags with which every command logs in. */
  readonly flags: string[] = [];
  /** The administrator's, with `auth`. */
  token: string | undefined;

  constructor(
    main: Cluster,
    private readonly options: Options,
  ) {
    this.clusters.set('main', main);
    if (options.tls) this.flags.push('--tls-ca', path.join(main.certsDirectory, 'ca.crt'));
  }

  /** Each shard has one node by default. `main` owns every name. */
  static async start(given: Options & { readonly auth?: boolean }, count: number) {
    const options = { nodes: 1, ...given };
    const shards = new Sharded(await Cluster.start(options), options);
    if (given.auth) await shards.enableAuth();
    for (let number = 1; number < count; number += 1) await shards.add(`s${number}`);
    return shards;
  }

  get main(): Cluster {
    return this.at('main');
  }

  at(name: string): Cluster {
    return this.clusters.get(name)!;
  }

  /** A cluster that is not a shard. */
  startAnother(more: ClusterOptions = {}): Promise<Cluster> {
    const prepareDirectory = (nodeId: number, directory: string): void => {
      more.prepareDirectory?.(nodeId, directory);
      const certs = path.join(directory, '..', 'certs');
      if (this.options.tls) cpSync(this.main.certsDirectory, certs, { recursive: true });
    };
    return Cluster.start({ ...this.options, ...more, prepareDirectory });
  }

  async add(name: string, more: ClusterOptions = {}): Promise<Cluster> {
    const cluster = await this.startAnother(more);
    await this.json('shard', 'add', name, '--at', cluster.endpointList);
    cluster.credentials = this.main.credentials;
    this.clusters.set(name, cluster);
    return cluster;
  }

  /** Takes a backup of a shard, and resolves with its directory. */
  async backUp(name: string): Promise<string> {
    const to = mkdtempSync(path.join(this.at(name).directory, 'backup-'));
    await this.json('backup', '--to', to, '--shard', name);
    return to;
  }

  /** Kills a shard, and starts it from a backup as one node with new addresses. */
  async restore(name: string, from: string, ...flags: string[]): Promise<Cluster> {
    const old = this.at(name);
    for (const nodeId of old.runningIds) await old.kill(nodeId);
    const to = mkdtempSync(path.join(old.directory, 'restored-'));
    await json(
      'restore',
      '--from',
      from,
      '--to',
      to,
      ...memberArguments(1),
      ...flags,
      ...this.flags,
    );
    const cluster = await this.startAnother({
      nodes: 1,
      waitsForLeader: false,
      prepareDirectory: (_, at) => renameSync(path.join(to, 'node-1'), path.join(at, 'data')),
    });
    const file = path.join(to, 'restore.token');
    const token = existsSync(file) && readFileSync(file, 'utf8').trim();
    if (token) this.joinFlags.push('--join-token-file', file);
    cluster.credentials = { ...old.credentials, ...(token && { authToken: () => token }) };
    await cluster.leader(CLUSTER_START_MS_MAX);
    cluster.credentials = old.credentials;
    this.clusters.set(name, cluster);
    return cluster;
  }

  /** Lets the restored shards rejoin, and ends their wait. Resolves with the rejoin's result. */
  async rejoin(...words: string[]) {
    const done = await this.json('shard', 'rejoin', ...words, ...this.joinFlags.splice(0));
    for (const name of done.restored) {
      await this.json('admin', 'shorten-grace', '0', '--shard', name, '--reason', 'a test');
    }
    return done;
  }

  /** Runs a command with main's endpoints, unless the words name others. */
  run(...words: string[]) {
    const endpoints = words.includes('--endpoints') ? [] : ['--endpoints', this.main.endpointList];
    return runInProcess([...words, ...endpoints, ...this.flags]);
  }

  /** Throws unless the command succeeds. */
  async json(...words: string[]) {
    const end = await this.run(...words, '--json');
    if (end.status !== 0) throw new Error(`${words.join(' ')}: ${JSON.stringify(end)}`);
    return JSON.parse(end.out);
  }

  /** A client that is closed with the test. */
  async connect(name = 'main') {
    const { endpoints } = this.at(name);
    const client = await connect({ endpoints, ...this.main.credentials, deadlineMs: 60_000 });
    this.options.test.teardown(() => client.close({ releaseAll: true }));
    return client;
  }

  private async enableAuth(): Promise<void> {
    const { endpoints, credentials, directory } = this.main;
    // Authentication beyond loopback needs the setting, and not only the nodes' flag.
    if (this.options.nodeHost)
      await this.json('settings', 'set', 'tls=required', '--reason', 'test');
    const token = (await setUpAdministrator({ endpoints, tls: credentials.tls, actor: 'test' }))!;
    const file = path.join(directory, 'admin.token');
    writeFileSync(file, token);
    this.token = token;
    this.flags.push('--auth-token-file', file);
    this.main.credentials = { ...credentials, authToken: () => token };
  }
}
