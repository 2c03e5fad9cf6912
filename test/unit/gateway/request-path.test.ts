/** Routing, the Host check and the common headers, which reuse work between requests. */
import t from 'tap';
import { bytesOfHex } from '../../../src/gateway/http/api/responses.js';
import { ROUTES } from '../../../src/gateway/http/api/routes.js';
import { answerJson } from '../../../src/gateway/http/requests/answer.js';
import {
  type Headers,
  HttpCall,
  type ResponsePort,
} from '../../../src/gateway/http/requests/http-call.js';
import { OriginPolicy } from '../../../src/gateway/http/requests/origin.js';
import { RequestHead } from '../../../src/gateway/http/requests/request-head.js';
import { matchRoute } from '../../../src/gateway/http/requests/route-match.js';

t.test('a path parameter is exactly one segment that is not empty', async (t) => {
  const faulty = ROUTES.filter((route) => {
    const match = (text: string) => matchRoute(route.method, route.path.replace(/\{\w+\}/, text));
    const found = match('a%2Fb');
    if (found.route !== route) return true;
    if (!route.path.includes('{')) return found.subject !== '';
    return found.subject !== 'a/b' || match('').route === route || match('a/b').route === route;
  });
  t.strictSame(faulty, []);
  t.strictSame(matchRoute('PUT', '/v1/cluster/scrub').allowed, ['GET', 'POST']);
});

t.test('the check of a Host does not depend on earlier requests', async (t) => {
  const policy = new OriginPolicy('127.0.0.1', ['db-0']);
  const hosts = ['db-0:80', 'db-0:80', 'db-1:80', 'db-1:80', '', 'db-0:80'];
  const allowed = hosts.map((host) => policy.hostRefusal(host) === '');
  t.strictSame(allowed, [true, true, false, false, true, true]);
});

t.test('an answer names the current node and leader, and only its own key', async (t) => {
  const seen: string[] = [];
  const respond = (_status: number, headers: Headers): void => {
    seen.push(
      headers
        .slice(3)
        .map(([, value]) => value)
        .join(),
    );
  };
  const answer = (nodeId: number, leaderId: number, drawnKey = '', term?: number): void => {
    const call = new HttpCall(new RequestHead('GET', '/', ''), {
      respond,
    } as unknown as ResponsePort);
    call.drawnKey = drawnKey;
    answerJson(call, { nodeId, leaderId, term }, 200, {});
  };
  answer(1, 2, 'key');
  answer(1, 2);
  answer(1, 3);
  answer(2, 3);
  answer(2, 3, '', 7);
  answer(2, 3, '', 8);
  t.strictSame(seen, ['1,2,key', '1,2', '1,3', '2,3', '2,3,7', '2,3,8']);
});

t.test('an id is 32 hexadecimal digits of either case', async (t) => {
  const characters = Array.from({ length: 512 }, (_, code) => String.fromCharCode(code));
  const zeros = '0'.repeat(31);
  const digits = characters.filter((each) => bytesOfHex(each + zeros) ?? bytesOfHex(zeros + each));
  t.equal(digits.join(''), '0123456789ABCDEFabcdef');
  const id = digits.join('').padEnd(32, 'f');
  t.strictSame(bytesOfHex(id), new Uint8Array(Buffer.from(id, 'hex')));
  t.strictSame([bytesOfHex(zeros), bytesOfHex(`${id}0`)], [null, null]);
});
