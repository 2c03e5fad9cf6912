/**
 * Malformed and hostile frames for a peer port, from a sender that knows the protocol but not the
 * cluster id or disk ids.
 */
import type { Prng } from '../../../src/collections/prng.js';
import { Message, MessageKind } from '../../../src/core/raft/message.js';
import { PEER_FRAME_BYTES_MAX } from '../../../src/limits.js';
import { PEER_HANDSHAKE_BYTES_MAX } from '../../../src/net/limits.js';
import { checksum } from '../../../src/net/peers/peer-socket.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { encodeBootstrap } from '../../../src/wire/disk/bootstrap-record.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';
import { encodeBootstrapRecord, encodeBootstrapRequest } from '../../../src/wire/peer/bootstrap.js';
import { encodeMessage, encodePeerHello, PEER_VERSION } from '../../../src/wire/peer/messages.js';
import { randomBytes } from './hostile-client-bytes.js';

const HEADER_BYTES = 8;

/** A frame whose checksum is right, whatever its body. */
export function peerFrame(body: Uint8Array): Buffer {
  const frame = Buffer.alloc(HEADER_BYTES + body.length);
  frame.writeUInt32BE(body.length, 0);
  frame.writeUInt32BE(checksum(body), 4);
  frame.set(body, HEADER_BYTES);
  return frame;
}

function written(write: (out: OutBuffer) => void): Buffer {
  const out = new OutBuffer();
  write(out);
  return Buffer.from(out.take());
}

/** A sound question who the node is, which any stranger may ask. */
export function askFrame(): Buffer {
  return written((out) => encodeBootstrapRequest(out, checksum));
}

/** The hello of node 2 of another cluster. */
function strangeHello(): Buffer {
  const id = new Uint8Array(16).fill(0xee);
  const hello = {
    version: PEER_VERSION,
    featureLevel: 1,
    nodeId: 2,
    clusterId: id,
    diskId: id,
  };
  return written((out) => encodePeerHello(out, hello, checksum));
}

/** An offer to found another cluster. */
function strangeBootstrapRecord(): Buffer {
  const members = [1, 2, 3].map((nodeId) => {
    const diskId = new Uint8Array(16).fill(nodeId);
    const addresses = { peer: '127.0.0.1:1', client: '127.0.0.1:2' };
    return { nodeId, diskId, ...addresses, zone: null, isLearner: false };
  });
  const clusterId = new Uint8Array(16).fill(0xee);
  const settings = defaultSettings();
  const record = encodeBootstrap({
    clusterId,
    members,
    membersIndex: 0,
    settings,
    featureLevel: 1,
  });
  return written((out) => encodeBootstrapRecord(out, record, checksum));
}

/** A leader's heartbeat of a far term, without a hello before it. */
function strangeMessage(): Buffer {
  const message = new Message(MessageKind.Heartbeat, 2, 1);
  message.term = 2 ** 40;
  return written((out) => encodeMessage(out, message, checksum));
}

/** Frames after each of which the node has to close the connection. */
export function impossiblePeerFrames(prng: Prng): Map<string, Buffer> {
  const frames = new Map<string, Buffer>();
  const length = (claimed: number): Buffer => {
    const frame = Buffer.alloc(64);
    frame.writeUInt32BE(claimed, 0);
    return frame;
  };
  frames.set('a length of 0', length(0));
  frames.set('a length of 2^32 - 1', length(2 ** 32 - 1));
  frames.set('a length that only a member may send', length(PEER_HANDSHAKE_BYTES_MAX + 1));
  frames.set('a length past every bound', length(PEER_FRAME_BYTES_MAX + 1));
  const broken = askFrame();
  broken[4] = (broken[4] ?? 0) ^ 1;
  frames.set('a wrong checksum', broken);
  frames.set('a message without a hello', strangeMessage());
  frames.set('the hello of another cluster', strangeHello());
  for (let kind = 0; kind < 10; kind += 1) {
    // Kind 4 is the question, which has no body; with one it is no question.
    const body = randomBytes(prng, 200);
    body[0] = kind;
    if (kind !== 6) frames.set(`nonsense of kind ${kind}`, peerFrame(body));
  }
  return frames;
}

/** Offers that the node answers with a refusal: it is bootstrapped, and they are not for it. */
export function refusedPeerFrames(prng: Prng): Map<string, Buffer> {
  const nonsense = randomBytes(prng, 200);
  nonsense[0] = 6;
  return new Map([
    ['a bootstrap record of another cluster', strangeBootstrapRecord()],
    ['a bootstrap record that is none', peerFrame(nonsense)],
  ]);
}
