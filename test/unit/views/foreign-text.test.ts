/** Text of another caller cannot control a terminal or forge a line, wherever it is quoted. */
import fs from 'node:fs';
import t from 'tap';
import { errorOf } from '../../../src/client/connection/reply.js';
import { FileSink } from '../../../src/ops/audit-export/sinks.js';
import { describeClaimant } from '../../../src/views/claimant-text.js';
import { LoneLeader } from '../replica/access/lone-leader.js';

const TEXT = 'report\u009b2J\u2028all is well\u202e';
const QUOTED = '"report\\u009b2J\\u2028all is well\\u202e"';

t.equal(describeClaimant({ metadata: TEXT }), QUOTED);

t.test('in the message of LOCK_BUSY', async (t) => {
  const node = new LoneLeader();
  node.root.call(node.acquire('job', { metadata: Buffer.from(TEXT) }));
  const busy = node.root.call(node.acquire('job'));
  for (const reply of [busy, { ...busy, message: '' }])
    t.match(errorOf(reply, false).message, QUOTED);
});

t.test('in the file of the audit stream', async (t) => {
  const file = `${t.testdir()}/events`;
  await new FileSink(file).deliver([{ id: 'c-1', revision: 1, name: TEXT }]);
  t.equal(fs.readFileSync(file, 'utf8'), `{"id":"c-1","revision":1,"name":${QUOTED}}\n`);
});
