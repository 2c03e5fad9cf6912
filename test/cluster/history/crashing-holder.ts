/** Takes a lock, prints its token, and keeps it until it is killed. */
import { connect } from '../../../src/client/index.js';

const [endpoints = '', name = '', metadata = ''] = process.argv.slice(2);
const patient = { deadlineMs: 60_000 };
const client = await connect({
  endpoints: endpoints.split(','),
  clientName: 'crasher',
  ...patient,
});
const { token } = await client.acquire(name, {
  metadata,
  ttlMs: Number(process.argv[5]),
  ...patient,
});
console.log(token);
setInterval(() => undefined, 60_000);
