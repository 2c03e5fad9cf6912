/** A common name from a CA of --tls-client-ca is a principal only where an operator has said so. */
import t from 'tap';
import { forwardable } from '../../../../src/gateway/upstream/upstream-caller.js';
import { acceptedOrigin } from '../../../../src/net/tls/caller-certificate.js';
import { UNKNOWN_ORIGIN } from '../../../../src/replica/base/origin.js';
import { Commands } from '../../../../src/schema/commands.js';
import { LoneLeader } from './lone-leader.js';

const TRUST = { nodeCas: ['own'], clientCas: ['company'], revoked: new Set<string>() };

function originOf(caKeys: readonly string[], certificateUris?: string, trust = TRUST) {
  const chain = { caKeys, revocationIds: [], expiryMs: Number.POSITIVE_INFINITY };
  const named = { isTls: true, nodeId: 0, certificateName: 'ops', certificateUris, chain };
  return acceptedOrigin({ ...UNKNOWN_ORIGIN, ...named }, trust);
}

function cluster() {
  const node = new LoneLeader().enable();
  node.principal('ops', 'admin');
  const { access } = node.replica;
  /** The principal on the client port, which HTTP must agree with; null if it is refused. */
  const whoIs = (origin: ReturnType<typeof originOf>): string | null => {
    const { hello, connection } = node.connect(null, origin);
    const { kind, name } = access.identify(access.credentialOf(origin, null));
    t.equal(kind === 'named', hello.code === 0);
    return hello.code === 0 && name === connection.identity.name ? name : null;
  };
  return { node, access, whoIs };
}

t.test('the name needs the login certificate, unless the cluster’s CA gave it', async (t) => {
  const { node, whoIs } = cluster();
  const chains = [['own'], ['own', 'company'], ['company'], ['mesh', 'company'], []];
  const names = () => chains.map((chain) => whoIs(originOf(chain)));
  t.strictSame(names(), ['ops', 'ops', null, null, null]);
  t.match(node.causes.at(-1), /only if the principal ops has --login certificate/);
  t.equal(whoIs(originOf([], undefined, { ...TRUST, clientCas: [] })), 'ops');
  node.change(Commands.PrincipalSet, { subject: 'ops', login: 'certificate' });
  t.strictSame(names(), ['ops', 'ops', 'ops', 'ops', 'ops']);
});

t.test('an open connection ends when the login becomes any', async (t) => {
  const { node } = cluster();
  node.change(Commands.PrincipalSet, { subject: 'ops', login: 'certificate' });
  const { connection } = node.connect(null, originOf(['company']));
  node.change(Commands.PrincipalSet, { subject: 'ops', login: 'any' });
  node.pass(100);
  t.not(connection.identity.name, 'ops');
});

t.test('a bound URI counts, and a follower does not forward the name beside it', async (t) => {
  const { node, access, whoIs } = cluster();
  node.principal('worker');
  node.change(Commands.BindingSet, { subject: 'worker', value: 'spiffe://a/b' });
  const origin = originOf(['company'], 'spiffe://a/b');
  t.equal(whoIs(origin), 'worker');
  const credential = access.credentialOf(origin, null);
  t.equal(forwardable(credential, access.identify(credential)).certificateName, null);
  t.notOk(access.knows(access.credentialOf(originOf(['company']), null)), 'nor the name alone');
});
