/** An administrator of a test cluster, who works through the HTTP API. */
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import type { Cluster } from '../harness/cluster.js';
import { type HttpAnswer, HttpClient } from '../harness/http-client.js';
import { Hopeless, waitFor } from '../harness/wait-for.js';

export function bearer(token: string | null): Record<string, string> {
  return token === null ? {} : { authorization: `Bearer ${token}` };
}

export class Operator {
  readonly http = new HttpClient();
  token = '';

  private constructor(private readonly cluster: Cluster) {}

  /** Creates the principal `root` with a token. Authentication stays off. */
  static async of(test: { teardown(end: () => void): unknown }, cluster: Cluster) {
    const operator = new Operator(cluster);
    test.teardown(() => operator.http.close());
    const leader = await cluster.leader();
    await waitFor('the feature level', async () => {
      return (await cluster.status(leader)).featureLevel === FEATURE_LEVEL_MAX;
    });
    await operator.http.learn(cluster.httpUrl(leader));
    operator.token = await operator.principal('root', 'admin');
    cluster.credentials = { authToken: () => operator.token };
    return operator;
  }

  get(path: string, nodeId = 1): Promise<HttpAnswer> {
    const headers = bearer(this.token || null);
    return this.http.get(this.cluster.httpUrl(nodeId) + path, { headers });
  }

  ask(path: string, fields = {}): Promise<HttpAnswer> {
    const body = { actor: 'test', reason: 'a test', ...fields };
    return this.http.post(this.cluster.httpUrl(1) + path, body, bearer(this.token || null));
  }

  /** Resolves with the response; rejects if the change was refused. */
  async change(path: string, fields = {}) {
    // A follower that has not reached the leader yet has not passed the change on.
    const { status, json, text } = await waitFor(`the leader, for ${path}`, async () => {
      const answer = await this.ask(path, fields).catch((cause: Error) => {
        throw new Hopeless(`${path}: ${cause.message}`, { cause });
      });
      return answer.json?.error?.code === 'NOT_LEADER' ? null : answer;
    });
    if (status !== 200) throw new Error(`${path}: ${text}`);
    return json;
  }

  grant(role: string, verbs: string, prefix = '') {
    return this.change(`/v1/auth/roles/${role}/grant`, { verbs, prefix, wide: true });
  }

  /** Creates a principal. Resolves with its token. */
  async principal(name: string, roles: string, tenant = ''): Promise<string> {
    await this.change(`/v1/auth/principals/${name}`, { roles, tenant });
    return (await this.change(`/v1/auth/principals/${name}/tokens`)).token;
  }

  /** Resolves when every node enforces it. */
  async enable(fields = {}): Promise<void> {
    await this.change('/v1/auth/enable', fields);
    await this.applied();
  }

  /** Resolves when every running node has applied all that was acknowledged. */
  async applied(): Promise<void> {
    await Promise.all(this.cluster.runningIds.map((nodeId) => this.get('/v1/settings', nodeId)));
  }
}
