/** The refusals of one tenant that wait for a read leave room for those of the others. */
import t from 'tap';
import {
  Authentication,
  type GatedReplica,
} from '../../../src/gateway/http/requests/authentication.js';
import { HttpCall, type ResponsePort } from '../../../src/gateway/http/requests/http-call.js';
import type { RequestHead } from '../../../src/gateway/http/requests/request-head.js';
import { NO_CREDENTIAL, NOBODY } from '../../../src/replica/connections/identity.js';

t.test('a tenant gets only its share of the calls that wait for a confirmation', async (t) => {
  const silent = { connectionOpened: String, connectionClosed: String, receive: () => true };
  const replica = { ...silent, access: { mayBeBehind: true } } as unknown as GatedReplica;
  const node = { nodeId: 1, leaderId: 1, clusterId: '' } as never;
  const authentication = new Authentication(replica, () => node, String);
  t.teardown(() => authentication.close());
  const isWaiting = (tenant: string): boolean => {
    const head = { method: 'GET', deadline: '', peer: { address: '' } } as RequestHead;
    const call = new HttpCall(head, { respond: String } as unknown as ResponsePort);
    const identity = { ...NOBODY, kind: 'named', tenant } as const;
    const caller = { token: null, credential: NO_CREDENTIAL, identity, isPrincipal: true };
    authentication.authorize(call, caller, { verb: 'status', subject: 'status' });
    return !call.isOver;
  };
  t.equal(Array.from({ length: 1_100 }, () => isWaiting('a')).filter(Boolean).length, 768);
  t.ok(isWaiting('b'));
});
