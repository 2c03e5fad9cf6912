/** The object guard under real lifecycle rules of Ceph's S3 gateway. */
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { AwsClient } from 'aws4fetch';
import t from 'tap';
import { ObjectGuard, S3Store } from '../../src/guards/index.js';
import { matchExactly } from '../repo/match-exactly.js';
import { writer } from './fences.js';
import { S3_ACCESS, S3_SECRET, S3Server } from './servers/s3-server.js';

const CREDENTIALS = { accessKeyId: S3_ACCESS, secretAccessKey: S3_SECRET };
const BODY = Buffer.from('body');
const CURRENT = '<Expiration><Days>30</Days></Expiration>';
const NONCURRENT =
  '<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>';
/** The prefix and the action of a rule, and whether the guard of `report` refuses it. */
const RULES = [
  ['', CURRENT, true],
  ['report.0', CURRENT, true],
  ['report.probe-', CURRENT, false],
  ['', NONCURRENT, false],
] as const;

t.setTimeout(0);
const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-lifecycle-'));
const server = await S3Server.start(directory);
t.teardown(async () => {
  await server.close();
  rmSync(directory, { recursive: true, force: true });
});
const { endpoint } = server;

async function put(target: string, body: string): Promise<void> {
  const client = new AwsClient({ ...CREDENTIALS, service: 's3', region: 'us-east-1' });
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
  const response = await client.fetch(`${endpoint}/${target}`, { method: 'PUT', headers, body });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
}

for (const [at, [prefix, action, isRefused]] of RULES.entries()) {
  await t.test(`${action} for the prefix "${prefix}"`, async (t) => {
    const bucket = `bucket-${at}`;
    const store = new S3Store({ endpoint, bucket, ...CREDENTIALS, quotesEtags: false });
    await store.createBucket();
    const guard = new ObjectGuard(store, 'report');
    await guard.write(writer(1), BODY);
    const rule = `<ID>old</ID><Status>Enabled</Status><Filter><Prefix>${prefix}</Prefix></Filter>`;
    const rules = `<LifecycleConfiguration><Rule>${rule}${action}</Rule></LifecycleConfiguration>`;
    await put(`${bucket}?lifecycle`, rules);
    matchExactly(t, await guard.weaknesses(), isRefused ? [/rule "old" expires/] : []);
    const read = (): Promise<unknown> => guard.read(writer(2));
    for (const call of [read, () => guard.write(writer(2), BODY)]) {
      if (isRefused) await t.rejects(call, { code: 'BAD_REQUEST', outcome: 'none' });
      else await t.resolves(call);
    }
    t.strictSame(Buffer.from((await guard.peek())!.body), BODY);
  });
}
