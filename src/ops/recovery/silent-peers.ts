/** Finds silent peers with overlapping attempts, so that they are not awaited one by one. */
import { setTimeout as delay } from 'node:timers/promises';
import { askIdentity } from '../../net/peers/bootstrap-client.js';
import type { NodeEndpoint, PeerCredentials } from '../../net/peers/node-socket.js';
import { ConnectionLost } from '../../net/peers/peer-call.js';

/** The others are asked only if the first peer has not answered after this. */
const HEAD_START_MS = 250;

/** The peers in the same cyclic order. If one is silent, the first that answers comes first. */
export async function fromFirstAnswering<Peer extends NodeEndpoint>(
  peers: readonly Peer[],
  credentials: PeerCredentials | undefined,
): Promise<readonly Peer[]> {
  const [first, ...others] = peers;
  if (first === undefined || others.length === 0) return peers;
  let hasSilent = false;
  const answers = (peer: Peer): Promise<boolean> =>
    askIdentity(peer, undefined, credentials).then(
      () => true,
      (error: unknown) => {
        hasSilent ||= error instanceof ConnectionLost;
        return false;
      },
    );
  const asked = answers(first);
  if (await Promise.race([asked, delay(HEAD_START_MS, false, { ref: false })])) return peers;
  for (const [at, answer] of [asked, ...others.map(answers)].entries()) {
    if (await answer) return hasSilent ? [...peers.slice(at), ...peers.slice(0, at)] : peers;
  }
  return peers;
}
