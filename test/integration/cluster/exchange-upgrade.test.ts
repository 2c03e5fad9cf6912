/**
 * Two shards of the last release upgrade node by node, go back, upgrade again and accept the new
 * level one after the other. Their exchange of changes works in every mix of versions and levels.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import t, { type Test } from 'tap';
import * as Library from '../../../src/client/index.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { Load } from '../../cluster/harness/load.js';
import { Hopeless, waitFor } from '../../cluster/harness/wait-for.js';
import { LONG, Sharded, WHY } from '../../cluster/shards/sharded.js';
import {
  buildOldCommit,
  LAST_RELEASE_COMMIT,
  LAST_RELEASE_LEVEL,
  testWithOldBuild,
} from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';

const PATIENCE_MS = LONG.deadlineMs;
const NEW_PROGRAM = compiledFile('src/cli/main.ts');
const SHARDS = ['main', 's1'];
const RULE = { verbs: ['lock' as const], prefix: 'a/' };

t.setTimeout(0);

/** Sends a change as an HTTP caller must: the same request to the next node, until one decides. */
async function post(shards: Sharded, shard: string, route: string, fields: object): Promise<void> {
  const headers = { authorization: `Bearer ${shards.token}`, 'content-type': 'application/json' };
  const body = JSON.stringify({ ...fields, ...WHY, request_id: crypto.randomUUID() });
  let attempts = 0;
  const send = async (): Promise<boolean> => {
    const url = shards.at(shard).httpUrl(1 + (attempts++ % 3)) + route;
    const response = await fetch(url, { method: 'POST', headers, body });
    const text = await response.text();
    if (response.ok) return true;
    throw JSON.parse(text).error.retryable ? new Error(text) : new Hopeless(text);
  };
  await waitFor(route, send, PATIENCE_MS);
}

/**
 * Grants and revokes rules until `work` ends, through each client and over HTTP at each shard. Each
 * client also creates and removes a principal.
 */
async function changeAccessDuring(
  shards: Sharded,
  clients: Library.Client[],
  work: Promise<void>,
): Promise<void> {
  let isOver = false;
  const repeat = async (change: (verb: 'grant' | 'revoke') => Promise<unknown>): Promise<void> => {
    while (!isOver) {
      await change('grant');
      await change('revoke');
      await sleep(1_000);
    }
  };
  await Promise.all([
    work.finally(() => {
      isOver = true;
    }),
    ...clients.map(({ auth }, at) => repeat((verb) => auth[verb](`client-${at}`, RULE, WHY))),
    ...clients.map(({ auth }, at) =>
      repeat((verb) =>
        verb === 'grant'
          ? auth.setPrincipal(`passing-${at}`, { roles: ['admin'] }, WHY)
          : auth.removePrincipal(`passing-${at}`, WHY),
      ),
    ),
    ...SHARDS.map((name) =>
      repeat((verb) =>
        post(shards, name, `/v1/auth/roles/http-${name}/${verb}`, { verbs: 'lock', prefix: 'a/' }),
      ),
    ),
  ]);
}

/** Revokes a new token in the shard `from` alone, and waits until the shard `to` refuses it. */
async function revokeAcross(
  shards: Sharded,
  admin: Library.Client,
  from: string,
  to: string,
): Promise<void> {
  const { id, token } = await admin.auth.createToken('ann', {}, WHY);
  const login = { endpoints: shards.at(to).endpoints, authToken: token, deadlineMs: PATIENCE_MS };
  const isAccepted = (): Promise<boolean> =>
    Library.connect(login).then(
      (client) => client.close().then(() => true),
      (error) =>
        Library.isHoldfastError(error, 'UNAUTHENTICATED') ? false : Promise.reject(error),
    );
  await waitFor(`the token at ${to}`, isAccepted, PATIENCE_MS);
  // While a new leader's key spreads, a released node may say that the change is still on its way.
  await admin
    .shard(from)
    .auth.revokeToken(id, WHY)
    .catch((error: Library.HoldfastError) => {
      if (error.details?.madeAtRevision === undefined) throw error;
    });
  await waitFor(`the revocation at ${to}`, async () => !(await isAccepted()), PATIENCE_MS);
}

async function checkAgreement(t: Test, shards: Sharded, levels: number[]): Promise<void> {
  const isEqual = ({ peers: [peer] }: { peers: { answers: boolean; differing: number }[] }) =>
    peer?.answers && peer.differing === 0;
  await waitFor(
    'equal shards',
    async () => (await shards.json('shard', 'list')).sync.every(isEqual),
    PATIENCE_MS,
  );
  for (const [at, name] of SHARDS.entries()) {
    const hasLevel = async () => (await shards.at(name).settled())[0]!.featureLevel === levels[at];
    await waitFor(`level ${levels[at]} in ${name}`, hasLevel, PATIENCE_MS);
    const { roles } = await shards.json('auth', 'role', 'list', '--shard', name);
    const granted = roles.filter(
      ({ role, rules }: { role: string; rules: object[] }) => role !== 'admin' && rules.length > 0,
    );
    t.strictSame(granted, [], `every rule is revoked in ${name}`);
    const principals = await shards.json('auth', 'principal', 'list', '--shard', name);
    t.notMatch(JSON.stringify(principals), /passing-/, `every principal is removed in ${name}`);
  }
}

async function upgrade(t: Test): Promise<void> {
  const build = buildOldCommit('whole', LAST_RELEASE_COMMIT);
  const oldProgram = path.join(build, 'src/cli/main.js');
  const older: typeof Library = await import(
    pathToFileURL(path.join(build, 'src/client/index.js')).href
  );
  /** The program and the flags of the next node that starts. */
  let command = [oldProgram];
  const options = {
    nodes: 3,
    settings: { sessionTtlMsDefault: LONG.ttlMs },
    nodeProgram: () => command[0]!,
    nodeArguments: () => ['--snapshot-entries', '200', ...command.slice(1)],
  };
  const shards = await Sharded.start({ test: t, auth: true, ...options }, 2);
  await shards.json('shard', 'move', 'eu/', '--to', 's1');
  const login = {
    endpoints: shards.main.endpoints,
    authToken: shards.token!,
    deadlineMs: PATIENCE_MS,
  };
  await using old = await older.connect(login);
  await using now = await Library.connect(login);
  await old.auth.setPrincipal('ann', {}, WHY);
  const leases = await Promise.all(
    [old, now].flatMap((client, at) =>
      [`held/${at}`, `eu/held/${at}`].map((name) => client.acquire(name, LONG)),
    ),
  );

  const replace = async (name: string, nodeId: number): Promise<void> => {
    await shards.at(name).terminate(nodeId);
    await shards.at(name).restart(nodeId);
    await Promise.all([
      revokeAcross(shards, now, 'main', 's1'),
      revokeAcross(shards, old, 's1', 'main'),
    ]);
  };
  const roll = async (
    name: string,
    to: string[],
    levels = [LAST_RELEASE_LEVEL, LAST_RELEASE_LEVEL],
  ) => {
    t.comment(`${name} restarts as ${to.join(' ')}`);
    command = to;
    for (const nodeId of shards.at(name).nodeIds) {
      const loads = [new Load(old, PATIENCE_MS, 1), new Load(now, PATIENCE_MS, 1, 'eu/load')];
      await changeAccessDuring(shards, [old, now], replace(name, nodeId)).finally(() =>
        Promise.all(loads.map((load) => load.end())),
      );
      for (const each of SHARDS) await shards.at(each).settled(PATIENCE_MS);
      for (const lease of leases) await t.resolves(lease.renew(), `${lease.name} is still held`);
    }
    await checkAgreement(t, shards, levels);
    await revokeAcross(shards, old, 'main', 's1');
    await revokeAcross(shards, now, 's1', 'main');
  };

  const heldBack = [NEW_PROGRAM, '--feature-level-max', String(LAST_RELEASE_LEVEL)];
  for (const to of [heldBack, [oldProgram], heldBack]) {
    for (const name of SHARDS) await roll(name, to);
  }
  await roll('main', [NEW_PROGRAM], [FEATURE_LEVEL_MAX, LAST_RELEASE_LEVEL]);
  await roll('s1', [NEW_PROGRAM], [FEATURE_LEVEL_MAX, FEATURE_LEVEL_MAX]);
}

testWithOldBuild(t, 'from the last release', upgrade);
