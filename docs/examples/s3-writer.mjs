/**
 * Updates one object in an S3-compatible store.
 *
 * It reads the object, changes it, and writes it back. After the guarded read, no earlier
 * holder of the lock can replace the object.
 *
 *     HOLDFAST_ENDPOINTS=… S3_URL=… S3_BUCKET=… AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=… \
 *       node docs/examples/s3-writer.mjs
 */
import { connect } from 'holdfast';
import { fenceOf, ObjectGuard, S3Store } from 'holdfast/guards';

const endpoints = (process.env.HOLDFAST_ENDPOINTS ?? '127.0.0.1:7401').split(',');
const store = new S3Store({
  endpoint: process.env.S3_URL,
  bucket: process.env.S3_BUCKET,
  accessKeyId: process.env.AWS_ACCESS_KEY_ID,
  secretAccessKey: process.env.AWS_SECRET_ACCESS_KEY,
  sessionToken: process.env.AWS_SESSION_TOKEN,
  region: process.env.AWS_REGION, // if unset, the one in the endpoint's host name
  quotesEtags: process.env.HOLDFAST_S3_UNQUOTED_ETAGS !== '1', // for Ceph 16
});
const guard = new ObjectGuard(store, 'reports/summary.json');
const client = await connect({ endpoints });
try {
  await client.withLock('reports/summary', { ttlMs: 10_000 }, async (lease) => {
    const fence = fenceOf(lease);
    const found = await guard.read(fence);
    const summary = found === null ? { runs: 0 } : JSON.parse(new TextDecoder().decode(found.body));
    summary.runs += 1;
    const body = new TextEncoder().encode(JSON.stringify(summary));
    await guard.write(fence, body, 'application/json');
    console.log(`run ${summary.runs}`);
  });
} finally {
  await client.close();
}
