/** The hand-written JSON of the frequent responses, compared with what the schema gives. */
import t from 'tap';
import { Prng } from '../../../src/collections/prng.js';
import { fastResponse } from '../../../src/gateway/http/api/fast-response.js';
import type { Values } from '../../../src/gateway/http/api/requests.js';
import { answerOf } from '../../../src/gateway/http/api/responses.js';
import { askedOptions } from '../../../src/gateway/http/api/route-operation.js';
import { ROUTES } from '../../../src/gateway/http/api/routes.js';
import { Mode } from '../../../src/schema/primitives.js';

const LEASE_ID = '0123456789abcdefABCDEF0123456789';
const TEXTS = ['job-1', 'a"b', 'a\\b', 'a\n', '\u0000', '[ ]~\u007f', 'é北\u2028', '😀', '\ud800'];
const NUMBERS = [0, 1, 999, 30_000, 2 ** 31, Number.MAX_SAFE_INTEGER];

t.test('a fast response has exactly the text of the general one', async (t) => {
  const prng = new Prng(1);
  const pick = <Item>(items: readonly Item[]): Item => items[prng.below(items.length)]!;
  const randomId = (): Uint8Array => Uint8Array.from({ length: 16 }, () => prng.below(256));
  const served = new Set<string>();
  const differences: string[][] = [];
  for (const route of ROUTES) {
    for (let round = 0; round < 200; round += 1) {
      const isShort = prng.below(2) === 0;
      const fields = (route.command?.replyFields ?? [])
        .filter(({ isNeeded }) => isNeeded || !isShort)
        .map(({ type }) => (type === 'id' ? randomId() : pick(NUMBERS)));
      const head = { correlation: 1, code: 0, message: '', retryAfterMs: -1 };
      const clusterTimeMs = pick([-1, ...NUMBERS]);
      const reply = { ...head, fields, clusterTimeMs, isReplay: prng.below(8) === 0 };
      const values: Values = new Map([['mode', pick(Object.values(Mode))]]);
      if (prng.below(8) === 0) values.set('more_names', ['other']);
      const subject = route.path.includes('{lease_id}') ? LEASE_ID : pick(TEXTS);
      const leaseId = route.checksLeaseName ? LEASE_ID : '';
      const more = askedOptions(route, subject, values);
      const asked = { subject, leaseId, nodeId: 0, key: pick(TEXTS), more };
      const fast = fastResponse(route, reply, asked);
      if (fast === null) continue;
      served.add(route.id);
      const held = route.answer === 'Grant' ? { held: true } : {};
      const general = JSON.stringify({ ...answerOf(route, reply, asked), ...held });
      if (fast !== general) differences.push([fast, general]);
    }
  }
  t.strictSame(differences.slice(0, 3), []);
  t.strictSame([...served], ['acquire', 'release', 'campaign', 'resign']);
});
