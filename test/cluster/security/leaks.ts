/**
 * Looks for what one principal learns about, or can do with, what is another's. `alice` may use the
 * names under `a/` and `c/`; everything else is `bob`'s and contains the word `secret`.
 */
import { Commands } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import type { Cluster } from '../harness/cluster.js';
import { SseClient } from '../harness/http-client.js';
import { waitFor } from '../harness/wait-for.js';
import { bearer, type Operator } from './operator.js';
import { Wire } from './wire.js';

const OWN = ['a/1', 'a/2', 'c/1'];

async function connected(cluster: Cluster, token: string): Promise<Wire> {
  const wire = Wire.tcp(cluster.endpoint(await cluster.leader()));
  await wire.hello(token);
  return wire;
}

export class Leaks {
  readonly found: string[] = [];

  constructor(
    private readonly cluster: Cluster,
    private readonly operator: Operator,
  ) {}

  /** Authentication must be on. */
  async run(): Promise<void> {
    const { cluster, operator } = this;
    for (const prefix of ['a/', 'c/'])
      await operator.grant('alice', 'lock,list,watch,audit', prefix);
    await operator.grant('alice', 'inventory,metrics,status');
    await operator.grant('bob', 'lock,watch');
    const alice = await operator.principal('alice', 'alice');
    const bob = await connected(cluster, await operator.principal('bob', 'bob'));
    const url = cluster.httpUrl(cluster.nodeIds.at(-1)!);
    const live = new SseClient(`${url}/v1/watch`, bearer(alice));
    await waitFor('the watch', () => live.messages.length > 0);
    await bob.call(operationOf(Commands.Watch, { name: 'b/secret' }));
    const acquire = (name: string, request = name) =>
      bob.call(operationOf(Commands.Acquire, { name, waitMs: 600_000 }, { request }));
    for (const name of ['?', 'a-secret', 'a/1', 'b/secret', 'a/2', 'd/secret']) await acquire(name);
    await acquire('b/secret', 'wait');
    await acquire('c/1');
    await this.lookAtNames(url, alice, live);
    await this.useAnothers(await connected(cluster, alice), bob);
    await this.loseRights(url, alice, live, acquire);
    bob.close();
  }

  private expect(what: string, found: unknown, wanted: unknown): void {
    const [left, right] = [JSON.stringify(found), JSON.stringify(wanted)];
    if (left !== right) this.found.push(`${what}: ${left}, not ${right}`);
  }

  private async lookAtNames(url: string, alice: string, live: SseClient): Promise<void> {
    const get = (path: string) => this.operator.http.get(url + path, { headers: bearer(alice) });
    const namesIn = (rows: { name: string }[]) => rows.map(({ name }) => name);
    const paged: string[] = [];
    for (let cursor = ''; cursor !== 'null'; ) {
      const { json } = await get(`/v1/locks?limit=1${cursor && `&cursor=${cursor}`}`);
      paged.push(...namesIn(json.locks));
      cursor = String(json.next_cursor);
      this.expect('a cursor', cursor.includes('secret'), false);
    }
    this.expect('the pages of a list', paged, OWN);
    // A page from the history on disk may have nothing for this caller.
    const audited: string[] = [];
    for (let from = 1, isMoving = true; isMoving && audited.length < OWN.length; ) {
      const { json } = await get(`/v1/audit?revision=${from}&limit=512&wait_ms=30000`);
      audited.push(...namesIn(json.events));
      [from, isMoving] = [json.next_revision, json.next_revision > from];
    }
    this.expect('the audit stream', audited, OWN);
    const streams = [
      live,
      ...['revision=1', 'snapshot=true'].map(
        (query) => new SseClient(`${url}/v1/watch?${query}`, bearer(alice)),
      ),
    ];
    for (const [at, stream] of streams.entries()) {
      const names = () => namesIn(stream.events.flatMap(({ data }) => data.locks ?? [data]));
      await waitFor('the last name', () => names().includes('c/1'));
      this.expect(`watch ${at}`, names(), OWN);
      if (stream !== live) stream.close();
    }
    const leaderUrl = this.cluster.httpUrl(await this.cluster.leader());
    for (const path of ['/v1/admin/waits', '/v1/admin/watches', '/metrics', '/v1/cluster/status']) {
      const { status, text } = await this.operator.http.get(leaderUrl + path, {
        headers: bearer(alice),
      });
      this.expect(
        path,
        [status, text.includes('secret'), text.includes('bob')],
        [200, false, false],
      );
    }
    const messageOf = async (name: string) => (await get(`/v1/locks/${name}`)).text;
    this.expect(
      'a refusal of a held lock',
      await messageOf('b%2Fsecret'),
      await messageOf('b%2Ffree'),
    );
  }

  private async useAnothers(alice: Wire, bob: Wire): Promise<void> {
    const opened = await bob.call(operationOf(Commands.SessionOpen, {}, { request: 'open' }));
    const [session, secret] = opened.fields as [Uint8Array, Uint8Array];
    const name = 'a/held';
    const granted = await bob.call(
      operationOf(Commands.Acquire, { name }, { request: 1, session }),
    );
    const [lease, token] = granted.fields as [Uint8Array, number];
    const { SessionExpired, StaleLease, Ok } = ErrorCode;
    const attempts = [
      [operationOf(Commands.Renew, { lease }), StaleLease],
      [operationOf(Commands.Release, { lease }), StaleLease],
      [operationOf(Commands.SessionAttach, { session, secret }), SessionExpired],
      [operationOf(Commands.SessionRenew, {}, { session }), SessionExpired],
      [operationOf(Commands.Acknowledge, {}, { session, acknowledged: 1 }), SessionExpired],
      [operationOf(Commands.SessionClose, {}, { session }), SessionExpired],
      [operationOf(Commands.Lookup, { session, request: 1 }), SessionExpired],
      [operationOf(Commands.Cancel, { target: 'wait' }), Ok],
    ] as const;
    for (const [operation, code] of attempts) {
      this.expect(`command ${operation[0]} on another's`, (await alice.call(operation)).code, code);
    }
    const lookup = async (wire: Wire, request: string) =>
      (await wire.call(operationOf(Commands.Lookup, { request }))).fields[0];
    this.expect('another’s request id', await lookup(alice, 'a/1'), 'unknown');
    this.expect('the wait that another cancelled', await lookup(bob, 'wait'), 'queued');
    const { fields } = await alice.call(operationOf(Commands.Explain, { name: '?', lease }));
    const [lock, events, , leaseRow] = fields as [unknown, unknown, unknown, unknown[]];
    this.expect('an explanation', [lock, events, leaseRow[0]], [null, [], 'unknown']);
    const check = await bob.call(operationOf(Commands.Check, { name, token }));
    this.expect('the lease afterwards', check.fields[0], 'current');
    alice.close();
    for (const claim of [{ certificate: 'root' }, { asNode: true }]) {
      const wire = Wire.tcp(this.cluster.endpoint(1));
      const { code } = await wire.hello(null, claim);
      this.expect(`a client's ${Object.keys(claim)}`, code, ErrorCode.Unauthenticated);
      wire.close();
    }
  }

  /** Each loss of rights must take effect before the next event is delivered. */
  private async loseRights(
    url: string,
    alice: string,
    live: SseClient,
    acquire: (name: string) => Promise<unknown>,
  ) {
    const narrow = new SseClient(`${url}/v1/watch?prefix=a/`, bearer(alice));
    const idle = await connected(this.cluster, alice);
    await waitFor('the watch', () => narrow.messages.length > 0);
    const endOf = async (stream: SseClient, name: string) => {
      await acquire(name);
      const has = () => stream.events.some(({ data }) => data.name === name);
      await waitFor('the end of the watch', () => stream.isEnded || has());
      stream.close();
      return [has(), stream.events.at(-1)?.data.error?.code];
    };
    await this.operator.change('/v1/auth/roles/alice/revoke', { prefix: 'c/' });
    this.expect('a watch after a revoked verb', await endOf(live, 'c/2'), [false, 'FORBIDDEN']);
    const { json } = await this.operator.http.get(`${url}/v1/auth/whoami`, {
      headers: bearer(alice),
    });
    await this.operator.change(`/v1/auth/tokens/${json.token_id}/revoke`);
    const ended = await endOf(narrow, 'a/3');
    this.expect('a watch after a revoked token', ended, [false, 'UNAUTHENTICATED']);
    const { code } = await idle.call(operationOf(Commands.Get, { name: 'a/1' }));
    this.expect('a connection after a revoked token', code, ErrorCode.Unauthenticated);
    idle.close();
  }
}
