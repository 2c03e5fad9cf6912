import t from 'tap';
import { parseServeOptions, type ServeArguments } from './serve-arguments.js';

function parseHttpOptions(flags: ServeArguments) {
  const { httpEngine, httpNames, httpPrefix } = parseServeOptions({ data: 'data', ...flags });
  return { httpEngine, httpNames, httpPrefix };
}

t.test('the HTTP options have their defaults', async (t) => {
  t.strictSame(parseHttpOptions({}), { httpEngine: 'auto', httpNames: [], httpPrefix: '' });
});

t.test('a prefix is taken with or without slashes at its ends', async (t) => {
  const cases = { '/a': '/a', a: '/a', '/a/b/': '/a/b', '/': '', '': '', '/v10': '/v10' };
  for (const [httpPrefix, wanted] of Object.entries(cases)) {
    t.equal(parseHttpOptions({ httpPrefix }).httpPrefix, wanted, httpPrefix);
  }
});

t.test('a value that cannot be used is refused with its flag', async (t) => {
  for (const httpPrefix of ['//a', '/a b', '/a/../b', '/a?b', 'http://a/b', '/v1', '/ui/x', '/é']) {
    t.throws(() => parseHttpOptions({ httpPrefix }), /^--http-prefix: /, httpPrefix);
  }
  for (const name of ['', 'a,b', 'http://a', '*.a', 'a:']) {
    t.throws(() => parseHttpOptions({ httpName: [name] }), /^--http-name: /, name);
  }
  t.throws(() => parseHttpOptions({ httpEngine: 'express' }), /auto, uws, node, not 'express'/);
});
