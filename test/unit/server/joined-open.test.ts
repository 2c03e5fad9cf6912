/** A node that has stopped because it joined an open cluster follows the advice of its message. */
import fs from 'node:fs';
import t from 'tap';
import type { Logger } from '../../../src/observe/logger.js';
import { issueInto, tlsArguments } from '../../../src/ops/certificates/certificate-directory.js';
import { readSecurityRecord } from '../../../src/server/security/security-record.js';
import { TransportSecurity } from '../../../src/server/security/transport-security.js';
import type { ServeOptions } from '../../../src/server/serve-options.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { LoneLeader } from '../replica/access/lone-leader.js';

const root = t.testdir();
const subjects = [{ nodeId: 1, hosts: ['localhost'] }];
await issueInto({ directory: root, subjects, isNewAuthority: true });
const ignore = (): void => undefined;
const logger = { info: ignore, warn: ignore, error: ignore } as unknown as Logger;

/** Leaves the directory as a joining node does that has caught up with an open cluster. */
async function joinOpenCluster(dataDirectory: string): Promise<void> {
  const node = new LoneLeader();
  node.joinedIndex = 1;
  node.port = { isAuthRequired: true, mayRefuseCluster: true };
  node.start(false);
  const place = (port: number) => ({ host: '127.0.0.1', port });
  const options = {
    ...{ dataDirectory, nodeId: 1, members: [], keySources: null },
    ...{ client: place(26000), http: place(26001), peer: place(26002) },
    isAuthRequired: true,
  } as unknown as ServeOptions;
  const security = await TransportSecurity.open(options, logger);
  security.recordStart();
  security.attach({
    access: () => node.replica.access,
    appliedIndex: () => node.replica.summary().appliedIndex,
    isMember: () => true,
    review: ignore,
    checkExpiries: ignore,
    warnings: () => [],
  });
  node.lead();
  security.reviewSoon();
  await new Promise(setImmediate);
  security.close();
}

/** `--check` opens no port. */
function check(data: string, peerHost: string) {
  const flags = ['--client=0.0.0.0:26000', `--peer=${peerHost}:26002`, ...tlsArguments(root, 1)];
  const words = ['serve', '--check', '--unsafe-storage', `--data=${data}`, '--insecure'];
  return runInProcess([...words, ...flags]);
}

for (const peerHost of ['127.0.0.1', '0.0.0.0']) {
  t.test(`it starts with --insecure and its peer port on ${peerHost}`, async (t) => {
    const data = fs.mkdtempSync(`${root}/data-`);
    t.equal((await check(data, peerHost)).status, 0, 'it would have started before');
    await joinOpenCluster(data);
    const { status, err } = await check(data, peerHost);
    const record = JSON.stringify(readSecurityRecord(data));
    t.equal(status, 0, `after ${record}: ${err}`);
  });
}
