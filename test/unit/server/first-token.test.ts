import t from 'tap';
import { ErrorCode } from '../../../src/schema/errors.js';
import {
  ACCEPTED,
  FirstToken,
  readFirstToken,
  writeFirstToken,
} from '../../../src/server/security/first-token.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import { REFUSALS, reworded } from '../replica/real-refusals.js';

t.test('init --auth waits for a member that has not connected to the leader yet', async (t) => {
  const dataDirectory = t.testdir();
  const answerTo = async (reply: Reply) => {
    const options = { dataDirectory, nodeId: 1, isTlsForced: true };
    const gate = { isClosed: true, knows: () => false };
    const requests = { send: async () => reply };
    await new FirstToken(options as never, gate as never, requests as never).check();
    return readFirstToken(dataDirectory)?.answer;
  };
  const refusal = REFUSALS.member_without_tls();
  const bare = { ...refusal, fields: [] };
  writeFirstToken(dataDirectory, new Uint8Array(32));
  t.equal(await answerTo(reworded(refusal)), '');
  t.equal(await answerTo({ ...bare, code: ErrorCode.Ok, message: '' }), ACCEPTED);
  writeFirstToken(dataDirectory, new Uint8Array(32));
  t.equal(await answerTo({ ...bare, message: 'another reason' }), 'another reason');
});
