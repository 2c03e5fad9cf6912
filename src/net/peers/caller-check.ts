/** Answers a process that calls as a member, by its standing with that member's dialler. */
import { formatEndpoint } from '../../wire/client/transport.js';
import { type PeerHelloReply, PeerVerdict } from '../../wire/peer/messages.js';
import type { Standing } from './member-process.js';
import type { PeerDialer } from './peer-dialer.js';

/** Null if the caller may stay connected. */
export function refusalOf(
  standing: Standing,
  { member, address }: PeerDialer,
): PeerHelloReply | null {
  const node = `node ${member.nodeId}`;
  const at = address === null ? 'another address' : formatEndpoint(address);
  switch (standing) {
    case 'undecided':
      return { verdict: PeerVerdict.Undecided, text: `it still has a link to ${node} at ${at}` };
    case 'rival': {
      const text = `another process runs as ${node}; stop the one that is a copy of the machine`;
      return { verdict: PeerVerdict.OtherProcess, text: `${text}. That at ${at} is in use` };
    }
    case 'copy': {
      const text = `this process was refused as a copy of ${node}, so it cannot take its place`;
      const remedy = 'if it is the original, stop the copy and restart it';
      return { verdict: PeerVerdict.OtherProcess, text: `${text}; ${remedy}` };
    }
    default:
      return null;
  }
}
