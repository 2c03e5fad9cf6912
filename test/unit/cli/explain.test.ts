import t from 'tap';
import { explanationLines } from '../../../src/cli/commands/explain.js';
import { COMMANDS } from '../../../src/cli/commands/table.js';
import { Program } from '../../../src/cli/program.js';
import { ErrorCode, HoldfastError } from '../../../src/client/errors.js';
import { explainField, isHopeless, withAdvice } from '../../../src/ops/terminal/error-hints.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { matchExactly } from '../../repo/match-exactly.js';

function silence(...reasons: readonly string[]): HoldfastError {
  const silent = reasons.map((reason, at) => ({ address: `n${at}:7401`, reason }));
  return new HoldfastError(ErrorCode.NoQuorum, { message: 'nobody', details: { silent } });
}

t.test('an error is hopeless only if every node refused at once', async (t) => {
  t.ok(isHopeless(silence('refused', 'host name not found')));
  t.notOk(isHopeless(silence('refused', 'no answer')));
  t.notOk(isHopeless(new HoldfastError(ErrorCode.NoQuorum)), 'a node has answered');
  t.notOk(isHopeless(new Error('refused')));
});

t.test('errors for a stopped cluster and a wrong address include advice', async (t) => {
  const down = withAdvice(silence('refused', 'refused'));
  matchExactly(t, down, {
    code: 'NO_QUORUM',
    message: /Is the cluster running\? Start one with holdfast dev.*holdfast init.*readyz/,
  });
  matchExactly(t, withAdvice(silence('host name not found')), { message: /Check --endpoints$/ });
  const other = new HoldfastError(ErrorCode.Conflict);
  t.equal(withAdvice(other), other);
});

t.test('an out-of-range error names the option, the value and the range', async (t) => {
  const refused = new HoldfastError(ErrorCode.BadRequest, { details: { field: 'ttl_ms' } });
  const range = ['leaseTtlMsLeast', 'leaseTtlMsGreatest'] as const;
  matchExactly(t, explainField(refused, { ttl_ms: { option: '--ttl', text: '500ms', range } }), {
    code: 'BAD_REQUEST',
    message: /^--ttl: 500ms is out of range: 1s to 24h, .* leaseTtlMsLeast, leaseTtlMsGreatest$/,
    details: { field: 'ttl_ms' },
  });
  const wait = { option: '--wait', text: '100d', range: [null, 'waitMsGreatest'] as const };
  const late = new HoldfastError(ErrorCode.BadRequest, { details: { field: 'wait_ms' } });
  matchExactly(t, explainField(late, { wait_ms: wait }), {
    message: /^--wait: 100d .*: 0s to 1h, /,
  });
  t.equal(explainField(refused, { wait_ms: wait }), refused, 'another field');
});

t.test('explain refuses a session together with a lock', async (t) => {
  let err = '';
  const program = new Program(COMMANDS, {
    standardOutput: { write: () => t.fail('nobody is asked') },
    standardError: { write: (text) => (err += text) },
    version: '1.2.3',
  });
  const status = await program.run(['explain', 'jobs/a', '--session', 'ab'.repeat(16)]);
  t.equal(status, ExitCode.Usage);
  t.match(err, /--session: give it alone, or with a --request of that session/);
});

t.test('an explanation numbers the queue, and says when each event was', async (t) => {
  const event = { name: 'jobs/a', place: 0, principal: 1, fencing_token: 7 };
  const explanation = {
    name: 'jobs/a',
    cause: 'handing_over',
    says: ['One.', 'Two.'],
    frees: 'the next entry',
    fencing: 'required',
    holder: null,
    queue: [{ position: 1, place: 9, metadata: 'worker-7' }],
    events: [
      { ...event, type: 'granted', revision: 7, cause: null, cluster_time: 1_000 },
      { ...event, type: 'ended', revision: 8, cause: 'forced', cluster_time: 1_500 },
    ],
    said: [{ revision: 8, asked_by: 'ops@b' }],
    cluster_time: 61_500,
  };
  t.same(explanationLines(explanation, null), [
    'jobs/a: handing_over',
    '  One.',
    '  Two.',
    '  Frees it: the next entry.',
    '  1. queued with revision 9  worker-7',
    '  7  at 1.000 s, 1m ago  jobs/a  granted with token 7',
    '  8  at 1.500 s, 1m ago  jobs/a  token 7 ended: forced, by ops@b',
  ]);
  const free = { ...explanation, frees: 'nothing keeps it', is_free: true, queue: [] };
  t.equal(explanationLines(free, null)[3], '  Nothing keeps it.');
  const nameless = { ...explanation, name: null, says: ['None.'], events: [] };
  t.same(explanationLines(nameless, null), [
    'a lock whose name is no longer known: handing_over',
    '  None.',
  ]);
  t.equal(explanationLines(nameless, 'ab')[0], 'session ab: handing_over');
});
