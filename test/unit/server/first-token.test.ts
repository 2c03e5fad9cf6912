import t from 'tap';
import { NO_TLS_LINK } from '../../../src/replica/access/safe-changes.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import {
  ACCEPTED,
  FirstToken,
  readFirstToken,
  writeFirstToken,
} from '../../../src/server/security/first-token.js';

t.test('init --auth waits for a member that has not connected to the leader yet', async (t) => {
  const dataDirectory = t.testdir();
  const answerTo = async (code: number, message: string) => {
    const options = { dataDirectory, nodeId: 1, isTlsForced: true };
    const gate = { isClosed: true, knows: () => false };
    const requests = { send: async () => ({ code, message }) };
    await new FirstToken(options as never, gate as never, requests as never).check();
    return readFirstToken(dataDirectory)?.answer;
  };
  writeFirstToken(dataDirectory, new Uint8Array(32));
  t.equal(await answerTo(ErrorCode.BadRequest, `node 3 ${NO_TLS_LINK}; start it`), '');
  t.equal(await answerTo(ErrorCode.Ok, ''), ACCEPTED);
  writeFirstToken(dataDirectory, new Uint8Array(32));
  t.equal(await answerTo(ErrorCode.BadRequest, 'another reason'), 'another reason');
});
