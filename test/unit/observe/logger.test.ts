import t from 'tap';
import { createLogger } from '../../../src/observe/logger.js';
import { NameRedaction } from '../../../src/observe/name-redaction.js';
import { matchExactly } from '../../repo/match-exactly.js';

function collect(): { lines: string[]; write(line: string): void } {
  const lines: string[] = [];
  return { lines, write: (line) => lines.push(line) };
}

t.test('a line is one JSON object with level, ISO time, standing fields and message', async (t) => {
  const sink = collect();
  createLogger('info', { node: 3 }, sink).warn({ peer: 2 }, 'away');
  t.equal(sink.lines.length, 1);
  t.match(sink.lines[0], /\}\n$/);
  const line = JSON.parse(sink.lines[0] ?? '');
  matchExactly(t, line, { level: 'warn', node: 3, peer: 2, message: 'away' });
  t.equal(new Date(line.time).toISOString(), line.time);
});

t.test('lines below the level are dropped, and isEnabled says so', async (t) => {
  const sink = collect();
  const logger = createLogger('warn', {}, sink);
  logger.debug({}, 'no');
  logger.info({}, 'no');
  t.equal(sink.lines.length, 0);
  t.notOk(logger.isEnabled('info'));
  t.ok(logger.isEnabled('error'));
  logger.error({}, 'yes');
  logger.fatal({}, 'yes');
  t.equal(sink.lines.length, 2);
});

t.test('silent writes nothing at all', async (t) => {
  const sink = collect();
  const logger = createLogger('silent', {}, sink);
  logger.fatal({}, 'no');
  t.equal(sink.lines.length, 0);
  t.notOk(logger.isEnabled('fatal'));
  t.notOk(logger.isEnabled('silent'));
});

t.test('secrets, lease ids and metadata are never printed, nor one level deeper', async (t) => {
  const sink = collect();
  const logger = createLogger('info', {}, sink);
  const fields = { secret: 's3cret', leaseId: 's3cret', metadata: 's3cret' };
  logger.info({ ...fields, session: fields, revision: 7 }, 'granted');
  t.notMatch(sink.lines[0], /s3cret/);
  matchExactly(t, JSON.parse(sink.lines[0] ?? ''), { secret: '[redacted]', revision: 7 });
});

t.test('bearer tokens are never printed', async (t) => {
  const sink = collect();
  const fields = { token: 's3cret', authToken: 's3cret', headers: { authorization: 's3cret' } };
  createLogger('info', {}, sink).info(fields, 'refused');
  t.notMatch(sink.lines[0], /s3cret/);
});

t.test('on request, a lock name is replaced by a hash that depends on name and key', async (t) => {
  const logged = (names: NameRedaction | null, fields: Record<string, unknown>) => {
    const sink = collect();
    createLogger('info', {}, sink, names).info(fields, 'refused');
    return JSON.parse(sink.lines[0] ?? '');
  };
  const names = new NameRedaction();
  t.equal(logged(null, { name: 'jobs/a' }).name, 'jobs/a');
  t.equal(logged(names, { name: 'jobs/a' }).name, '[redacted]', 'before the key is read');
  names.key = Uint8Array.of(1);
  const { name: hash } = logged(names, { name: 'jobs/a' });
  t.match(hash, /^hmac:[0-9a-f]{16}$/);
  const line = logged(names, {
    lock: Buffer.from('jobs/a'),
    names: ['jobs/a', 'jobs/b'],
    rule: { prefix: 'jobs/a', secret: 's3cret' },
  });
  t.strictSame([line.lock, line.names[0]], [hash, hash]);
  t.strictSame(line.rule, { prefix: hash, secret: '[redacted]' });
  t.not(line.names[1], hash);
  names.key = Uint8Array.of(2);
  t.not(logged(names, { name: 'jobs/a' }).name, hash);
});

t.test('a child carries its fields beside those of its parent', async (t) => {
  const sink = collect();
  createLogger('info', { node: 1 }, sink).child({ shard: 0 }).info({}, 'hello');
  matchExactly(t, JSON.parse(sink.lines[0] ?? ''), { node: 1, shard: 0, message: 'hello' });
});
