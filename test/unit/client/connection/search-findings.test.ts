/** The error that a failed search reports. */
import t from 'tap';
import { ErrorCode, HoldfastError } from '../../../../src/client/errors.js';
import { Findings } from '../../../../src/client/failover/search-findings.js';

t.test('a refusal by the leader alone is named, and is not final', async (t) => {
  const findings = new Findings();
  const follows = new HoldfastError(ErrorCode.NoQuorum, { message: 'a:1 does not lead' });
  const refusal = new HoldfastError(ErrorCode.Unauthenticated, { message: 'it was revoked' });
  findings.add('a:1', { kind: 'other', handshake: null, error: follows });
  findings.add('a:1', { kind: 'refusal', error: refusal });
  const { code, retryable, message } = findings.toError(true);
  t.strictSame([code, retryable], ['NO_QUORUM', true]);
  t.match(message, /does not lead.*it was revoked/);
});
