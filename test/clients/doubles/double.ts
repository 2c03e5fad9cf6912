/** Starts a client's test double, and lets a scene use it in place of a cluster. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import type { Client } from '../../../src/client/index.js';
import type { TestClock } from '../../cluster/harness/test-clock.js';
import type { Sharded } from '../../cluster/shards/sharded.js';
import { projectFile } from '../../repo/paths.js';
import { Adapter } from '../adapter.js';
import { copyClient, GO_SKIPS, type Patch } from '../adapters/build.js';
import { LONG_MS, Scene, type Subject } from '../scene.js';
import type { Teardown } from '../teardown.js';

export type DoubleLanguage = 'python' | 'go';

/** A double gets the suite's long sessions, and follows its clock. So does its rival. */
const PATCHES: Record<DoubleLanguage, Patch[]> = {
  python: [
    ['holdfast/testing/_machine.py', 'SESSION_TTL_MS = 30_000', `SESSION_TTL_MS = ${LONG_MS}`],
  ],
  go: [
    GO_SKIPS,
    ['holdfasttest/machine.go', 'sessionTTLMs = 30_000', `sessionTTLMs = ${LONG_MS}`],
    ['holdfasttest/machine.go', 'time.Since(m.began)', '(time.Since(m.began) + skipped())'],
  ],
};

async function buildHost(language: DoubleLanguage, directory: string): Promise<string[]> {
  const client = path.join(directory, 'src/holdfast');
  copyClient(language, client, PATCHES[language]);
  if (language === 'python') {
    return ['env', `PYTHONPATH=${client}`, 'python3', projectFile('test/clients/doubles/host.py')];
  }
  const skips = readFileSync(projectFile('test/clients/adapters/go-clock/skipped.go'), 'utf8');
  writeFileSync(path.join(client, 'skipped.go'), skips);
  const inDouble = skips.replace('package holdfast', 'package holdfasttest');
  writeFileSync(path.join(client, 'holdfasttest/skipped.go'), inDouble);
  const cwd = path.join(directory, 'src/host');
  cpSync(projectFile('test/clients/doubles/go'), cwd, { recursive: true });
  const env = { ...process.env, GO111MODULE: 'off', GOPATH: directory };
  await promisify(execFile)('go', ['build', '-o', 'host'], { cwd, env });
  return [path.join(cwd, 'host')];
}

/** Gives a member of the HTTP API the name that it has in the TypeScript client. */
function viewName(member: string): string {
  const renamed: Record<string, string> = {
    fencing_token: 'token',
    expires_at: 'deadlineMs',
    cluster_time: 'clusterTimeMs',
    last_revision: 'revision',
    revision: 'stateRevision',
  };
  return renamed[member] ?? member.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
}

export class Double {
  private constructor(
    private readonly host: Adapter,
    readonly url: string,
    private readonly clock: TestClock,
  ) {}

  static async start(language: DoubleLanguage, test: Teardown, clock: TestClock): Promise<Double> {
    const host = new Adapter(await buildHost(language, test.directory()), clock.environment);
    test.teardown(() => host.signal('SIGKILL'));
    return new Double(host, (await host.call('url')).value, clock);
  }

  /** A scene whose rivals and forced releases are those of the double's own helpers. */
  scene(subject: Subject): Scene {
    const main = { credentials: {}, nodeIds: [1], httpUrl: () => this.url };
    const direct = {
      acquire: (name: string) => this.hold(name),
      get: (name: string) => this.lock(name),
      admin: { forceRelease: (name: string) => this.revoke(name) },
    };
    // These have only what the scenarios use that apply to a double.
    const shards = { main } as unknown as Sharded;
    return new Scene(subject, this.clock, shards, direct as unknown as Client);
  }

  revoke(name: string): Promise<unknown> {
    return this.host.call('revoke', { name });
  }

  private async hold(name: string) {
    const { id, result } = this.host.start('hold', { name, ttl_ms: LONG_MS });
    return { token: (await result).token, release: () => this.host.call('release', { lease: id }) };
  }

  /** `fetch` would take the names `.` and `..` for directories. */
  private async lock(name: string): Promise<unknown> {
    const target = { path: `/v1/locks/${encodeURIComponent(name)}` };
    const [response] = await once(http.get(this.url, target), 'response');
    return JSON.parse(await text(response), (_, value) =>
      value?.constructor === Object
        ? Object.fromEntries(Object.entries(value).map(([key, each]) => [viewName(key), each]))
        : value,
    );
  }
}
