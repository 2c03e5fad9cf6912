/**
 * The reasons that a replica sends, and the messages that it must keep. The patterns here are those
 * by which the released programs of commit 1c37c9b decide. Never change them to fit a new wording.
 */
import t from 'tap';
import { detailOf } from '../../../src/gateway/http/api/refusals.js';
import { refusalResponse } from '../../../src/gateway/http/engines/refusals.js';
import { Commands } from '../../../src/schema/commands.js';
import type { CommandRow } from '../../../src/schema/define.js';
import { Mode } from '../../../src/schema/primitives.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { TERMS, TestIssuer } from '../../cluster/harness/issuer.js';
import { outcomeOf } from './access/lone-leader.js';
import { change, configured, REFUSALS, timedOut, VERSIONS } from './real-refusals.js';

const { BindingRemove, IssuerRemove, PrincipalRemove, RoleRemove, RoleRevoke, TokenRevoke } =
  Commands;
const REVOKED = /^there is no |has no rule for |^the rule has /;

const ABSENT: readonly (readonly [CommandRow, object, RegExp])[] = [
  [PrincipalRemove, { subject: 'bob' }, /^there is no /],
  [TokenRevoke, { subject: 'ab'.repeat(8) }, /^no token has /],
  [RoleRemove, { subject: 'other' }, /^there is no /],
  [RoleRevoke, { subject: 'other' }, REVOKED],
  [RoleRevoke, { subject: 'app', rulePrefix: 'a/' }, REVOKED],
  [RoleRevoke, { subject: 'app', verbs: 'force' }, REVOKED],
  [IssuerRemove, { subject: 'ci' }, /^there is no /],
  [BindingRemove, { subject: 'ann', value: 'spiffe://a/b' }, / has no such binding$/],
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
      for (const [version, as] of VERSIONS) t.equal(detailOf(as(reply))['reason'], reason, version);
    }
  },
);

t.test('the messages by which a released client finds a removal done are kept', async (t) => {
  const node = configured();
  for (const [command, fields, pattern] of ABSENT)
    t.match(node.ask(command, fields).message, pattern);
  for (const [command, fields] of NOT_ABSENT)
    t.notMatch(node.ask(command, fields).message, REVOKED);
  const { message } = node.ask(...PARTLY_ABSENT);
  t.strictSame(/^the rule has (.*), but not /.exec(message)?.[1]?.split(', '), ['lock', 'watch']);
});

t.test('the other messages by which a released client, CLI or node decides are kept', async (t) => {
  t.match(REFUSALS.out_of_range().message, /^ttl_ms.*it must/);
  t.match(REFUSALS.policy().message, /^lock_delay_ms.*by policy.*it must/);
  t.match(REFUSALS.member_without_tls().message, /is not connected by TLS/);
  t.match(REFUSALS.feature_level().message, /needs feature level/);
  t.match(REFUSALS.missing_verb().message, /lacks the verb/);
  t.match(REFUSALS.awaiting_auth().message, /admits nobody/);
  t.match(REFUSALS.token_refused().message, /token was refused/);
  t.match(timedOut().message, /^the wait timed out: "a" is held/);
});

t.test('plain HTTP is refused with a reason, and the message of released clients', async (t) => {
  const { error } = JSON.parse(refusalResponse('plain_text').split('\r\n\r\n')[1]!);
  t.match(error.message, /^this node accepts only TLS/);
  t.strictSame([error.code, error.reason], ['FORBIDDEN', 'tls_required']);
});
