/** The reasons that a replica sends with a refusal. */
import t from 'tap';
import { detailOf } from '../../../src/gateway/http/api/refusals.js';
import { refusalResponse } from '../../../src/gateway/http/engines/refusals.js';
import { Commands } from '../../../src/schema/commands.js';
import type { CommandRow } from '../../../src/schema/define.js';
import { Mode } from '../../../src/schema/primitives.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { TERMS, TestIssuer } from '../../cluster/harness/issuer.js';
import { outcomeOf } from './access/lone-leader.js';
import { change, configured, REFUSALS, reworded } from './real-refusals.js';

const { BindingRemove, IssuerRemove, PrincipalRemove, RoleRemove, RoleRevoke, TokenRevoke } =
  Commands;

const ABSENT: readonly (readonly [CommandRow, object])[] = [
  [PrincipalRemove, { subject: 'bob' }],
  [TokenRevoke, { subject: 'ab'.repeat(8) }],
  [RoleRemove, { subject: 'other' }],
  [RoleRevoke, { subject: 'other' }],
  [RoleRevoke, { subject: 'app', rulePrefix: 'a/' }],
  [RoleRevoke, { subject: 'app', verbs: 'force' }],
  [IssuerRemove, { subject: 'ci' }],
  [BindingRemove, { subject: 'ann', value: 'spiffe://a/b' }],
];

/** These name the same fields, but leave something that the caller wants gone. */
const NOT_ABSENT: readonly (readonly [CommandRow, object])[] = [
  [RoleRemove, { subject: 'app' }],
  [RoleRemove, { subject: 'admin' }],
  [RoleRevoke, { subject: 'admin' }],
  [RoleRevoke, { subject: 'app', verbs: 'lokc' }],
  [RoleRevoke, { subject: 'app', verbs: 'auth', rulePrefix: 'a/' }],
];
const PARTLY_ABSENT = [RoleRevoke, { subject: 'app', verbs: 'force,lock' }] as const;

t.test('a removal of nothing has the reason absent, and so has its replay', async (t) => {
  const node = configured();
  for (const [command, fields] of ABSENT) {
    const operation = change(node, command, fields);
    const [first, again] = [node.root.call(operation), node.root.call(operation)];
    t.strictSame([first.fields[1], again.fields[1], again.isReplay], ['absent', 'absent', true]);
  }
});

t.test('a removal that leaves something has no reason, nor has its replay', async (t) => {
  const node = configured();
  for (const [command, fields] of [...NOT_ABSENT, PARTLY_ABSENT]) {
    const operation = change(node, command, fields);
    const [first, again] = [node.root.call(operation), node.root.call(operation)];
    t.match(outcomeOf(first), /^BAD_REQUEST (role|verbs|prefix)$/);
    t.strictSame([first.fields.length, again.fields.length, again.isReplay], [1, 1, true]);
  }
});

t.test('a replay does not call absent what has been created since', async (t) => {
  const grant = (fields: object) => [Commands.RoleGrant, { verbs: 'force', ...fields }] as const;
  const hash = Buffer.alloc(32, 0xab);
  const issuer = { ...TERMS, jwks: new TestIssuer().jwks };
  const creations: readonly (readonly [CommandRow, object])[] = [
    [Commands.PrincipalSet, { subject: 'bob' }],
    [Commands.TokenAdd, { subject: 'ann', tokenHash: hash }],
    grant({ subject: 'other' }),
    grant({ subject: 'other' }),
    grant({ subject: 'app', rulePrefix: 'a/' }),
    grant({ subject: 'app' }),
    [Commands.IssuerSet, { subject: 'ci', ...issuer }],
    [Commands.BindingSet, { subject: 'ann', value: 'spiffe://a/b' }],
  ];
  for (const [at, [command, fields]] of ABSENT.entries()) {
    const node = configured();
    const operation = change(node, command, fields);
    node.root.call(operation);
    t.equal(outcomeOf(node.ask(...creations[at]!)), 'OK');
    const again = node.root.call(operation);
    t.strictSame([again.fields.length, again.isReplay], [1, true], command.name);
  }
});

t.test(
  'a refused value names its range or its policy as the reason, in a replay too',
  async (t) => {
    const node = configured();
    for (const [name, fields, expected] of [
      ['a', { ttlMs: 30 }, ['ttl_ms', 'out_of_range']],
      ['a', { mode: Mode.Semaphore, permits: 3, capacity: 2 }, ['permits', 'out_of_range']],
      ['p/a', { ttlMs: 6_000 }, ['ttl_ms', 'policy']],
      ['p/a', { lockDelayMs: 2_000 }, ['lock_delay_ms', 'policy']],
      ['p/a', { lockDelayMs: 2 ** 31 }, ['lock_delay_ms', 'out_of_range']],
      ['p/a', { holdMsMin: 2_000 }, ['hold_ms_min', 'policy']],
      ['p/a', { holdMsMin: 900, holdMsMax: 800 }, ['hold_ms_min']],
    ] as const) {
      const operation = node.acquire(name, fields);
      const [first, again] = [node.root.call(operation), node.root.call(operation)];
      t.strictSame([first.fields, again.fields, again.isReplay], [expected, expected, true]);
    }
    const lease = node.root.call(node.acquire('p/a')).fields[0] as Uint8Array;
    const renewal = node.root.call(operationOf(Commands.Renew, { lease, ttlMs: 6_000 }));
    t.strictSame(renewal.fields, ['ttl_ms', 'policy']);
  },
);

t.test(
  'each reason follows the field on the wire, and is a member of the HTTP error',
  async (t) => {
    for (const [reason, refuse] of Object.entries(REFUSALS)) {
      const reply = refuse();
      t.equal(reply.fields[1], reason);
      t.equal(detailOf(reworded(reply))['reason'], reason);
    }
  },
);

t.test('a client of 0.6.0 takes no message without a reason for absent', async (t) => {
  const node = configured();
  for (const [command, fields] of NOT_ABSENT) {
    t.notMatch(node.ask(command, fields).message, /^there is no |has no rule for |^the rule has /);
  }
  const { message } = node.ask(...PARTLY_ABSENT);
  t.strictSame(/^the rule has (.*), but not /.exec(message)?.[1]?.split(', '), ['lock', 'watch']);
});

t.test('plain HTTP is refused with a reason', async (t) => {
  const { error } = JSON.parse(refusalResponse('plain_text').split('\r\n\r\n')[1]!);
  t.strictSame([error.code, error.reason], ['FORBIDDEN', 'tls_required']);
});
