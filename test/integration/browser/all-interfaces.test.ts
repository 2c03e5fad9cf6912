/** Clients that know nothing of Holdfast, all at once, while the leader is killed. */
import t from 'tap';
import { WebSocket } from 'ws';
import { RawConnection } from '../../cluster/acceptance/raw-connection.js';
import { pass, sized } from '../../cluster/acceptance/size.js';
import { readEvents } from '../../cluster/harness/audit-pages.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { launchBrowser, open } from './browser.js';
import { type Acquire, byCurl, byPage, byWebSocket, runAutocannon } from './interface-callers.js';

const WATCH = '/v1/watch?revision=1';
const GRANTS_EACH = 5;
/** Of each caller between two grants, so that the load does not take a whole core. */
const PAUSE_MS = sized(100, 0);
/** The browser alone reconnects, and says where it was. */
const FOLLOW = `window.told = []; window.opens = 0; {
  const source = new EventSource('${WATCH}');
  source.onopen = () => { opens += 1; };
  source.addEventListener('granted', ({ data }) => {
    const { revision, name } = JSON.parse(data);
    told.push(revision + ' ' + name);
  });
}`;

/** Who acquires, and the token that each was told of each lock. */
class Callers {
  readonly tokens = new Map<string, Map<string, number>>();
  private readonly loops: Promise<void>[] = [];
  private isOver = false;

  tokensOf(who: string): Map<string, number> {
    const tokens = new Map<string, number>();
    this.tokens.set(who, tokens);
    return tokens;
  }

  start(who: string, acquire: Acquire): void {
    const tokens = this.tokensOf(who);
    const loop = async (): Promise<void> => {
      while (!this.isOver) {
        const name = `${who}-${tokens.size}`;
        tokens.set(name, await acquire(name));
        await pass(PAUSE_MS);
      }
    };
    this.loops.push(loop());
  }

  async allGoOn(): Promise<void> {
    for (const [who, tokens] of this.tokens) {
      const wanted = tokens.size + GRANTS_EACH;
      await waitFor(`grants to ${who}`, () => tokens.size >= wanted);
    }
  }

  async end(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.loops);
  }
}

const title = 'I6, I9: a page, curl, autocannon, ws and EventSource outlive a leader';

t.test(title, async (t) => {
  const browser = await launchBrowser(t);
  const cluster = await Cluster.start({ test: t, nodes: sized(3, 5) });
  const bases = cluster.nodeIds.map((nodeId) => cluster.httpUrl(nodeId));
  // A page on every node: whoever leads by then has one.
  const opened = await Promise.all(bases.map((base) => open(browser, `${base}/livez`, {})));
  const pageOf = (nodeId: number) => (opened[nodeId - 1] as (typeof opened)[number]).page;
  const leader = await cluster.leader();
  const follower = cluster.nodeIds.find((nodeId) => nodeId !== leader) ?? 0;
  const base = cluster.httpUrl(follower);
  for (const nodeId of [leader, follower]) await pageOf(nodeId).evaluate(FOLLOW);
  const messages: string[] = [];
  const socket = new WebSocket(base.replace('http', 'ws') + WATCH);
  t.teardown(() => socket.terminate());
  socket.on('message', (text) => {
    const { event, data } = JSON.parse(String(text));
    if (event === 'granted') messages.push(`${data.revision} ${data.name}`);
  });
  const callers = new Callers();
  callers.start('curl', byCurl(base));
  callers.start('page', byPage(pageOf(follower)));
  callers.start('ws', byWebSocket(bases));
  let refusals = 0;
  const cannon = runAutocannon(base, callers.tokensOf('autocannon'), () => {
    refusals += 1;
  });
  t.teardown(() => cannon.stop());

  await callers.allGoOn();
  // No leader can be elected until autocannon has been refused.
  const others = cluster.nodeIds.filter((nodeId) => nodeId !== leader && nodeId !== follower);
  for (const nodeId of others) await cluster.stop(nodeId);
  await cluster.kill(leader);
  await waitFor('a refusal', () => refusals > 0);
  for (const nodeId of others) await cluster.cont(nodeId);
  await cluster.leaderOtherThan(leader);
  await callers.allGoOn();
  cannon.stop();
  const [result] = await Promise.all([cannon, callers.end()]);
  matchExactly(t, result, { errors: 0, timeouts: 0 }, 'autocannon kept its connections');
  t.ok(result.non2xx > 0, 'and was asking while nobody led');
  await cluster.restart(leader);
  await cluster.settled();

  const connection = await RawConnection.open(cluster.endpoint(follower));
  const audited = (await readEvents(connection, 1)).map((row) => `${row.revision} ${row.name}`);
  connection.close();
  const known = new Set(audited);
  for (const [who, tokens] of callers.tokens) {
    const strange = [...tokens].filter(([name, token]) => !known.has(`${token} ${name}`));
    t.same(strange, [], `${who}: each of ${tokens.size} tokens is that of the one grant`);
  }
  await waitFor('ws to be told all', () => messages.length >= audited.length);
  t.same(messages, audited, 'ws: every event once, in order');
  for (const nodeId of [follower, leader]) {
    const page = pageOf(nodeId);
    await waitFor('EventSource', () => page.evaluate(`told.length >= ${audited.length}`));
    t.same(await page.evaluate('told'), audited, `EventSource on node ${nodeId}: the same`);
    t.equal(await page.evaluate('opens'), nodeId === leader ? 2 : 1, 'connections');
  }
});
