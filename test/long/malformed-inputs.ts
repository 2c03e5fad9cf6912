/**
 * Seeded bad input for each protocol: noise, oversized lengths, and valid messages with a few bytes
 * changed. Frames are mutated before they get their length and checksum, so that decoders see them.
 */
import { crc32 } from 'node:zlib';
import type { Prng } from '../../src/collections/prng.js';
import { ID_BYTES } from '../../src/limits.js';
import { CommandKind, Commands, FEATURE_LEVEL_MAX } from '../../src/schema/commands.js';
import { operationOf } from '../../src/wire/client/encode.js';
import { beginFrame, endFrame, FRAME_HEADER_BYTES } from '../../src/wire/client/frame.js';
import { helloOperation } from '../../src/wire/client/handshake.js';
import { encodeRequest } from '../../src/wire/client/request.js';
import { OutBuffer } from '../../src/wire/msgpack/out-buffer.js';
import type { PackValue } from '../../src/wire/msgpack/writer.js';
import { encodeBootstrapRecord, encodeBootstrapRequest } from '../../src/wire/peer/bootstrap.js';
import {
  encodeCredential,
  encodePeerHello,
  PEER_HEADER_BYTES,
  PEER_VERSION,
  PeerKind,
} from '../../src/wire/peer/messages.js';
import {
  encodeChunkRequest,
  encodeSnapshotRequest,
} from '../../src/wire/peer/snapshot-transfer.js';

export type Protocol = 'client' | 'http' | 'websocket' | 'peer';

/** Audit is left out: it starts the history thread, whose memory would look like a leak. */
const OPERATIONS: readonly PackValue[][] = [
  helloOperation('malformed', Buffer.from('no-such-token')),
  [CommandKind.Ping],
  [CommandKind.Status],
  [CommandKind.Watch, null, 'noise/', null, true],
  operationOf(Commands.Get, { name: 'noise/a' }),
  operationOf(Commands.List, { limit: 10 }),
  operationOf(Commands.Explain, { name: 'noise/a' }),
  operationOf(Commands.Acquire, { name: 'noise/a', ttlMs: 1_000, waitMs: 0 }),
];
const HOST = 'host: 127.0.0.1\r\n';
const JSON_TYPE = 'content-type: application/json\r\n';
const POST = `POST /v1/locks/noise%2Fa/acquire HTTP/1.1\r\n${HOST}${JSON_TYPE}`;
const BODY = '{"ttl_ms":1000,"wait_ms":0}';
const UPGRADE =
  `GET /v1/ws HTTP/1.1\r\n${HOST}connection: upgrade\r\nupgrade: websocket\r\n` +
  'sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n';
const REQUESTS: readonly string[] = [
  `GET /v1/locks?prefix=café&limit=5 HTTP/1.1\r\n${HOST}authorization: Bearer a\r\n\r\n`,
  `GET /v1/locks/noise/watch HTTP/1.1\r\n${HOST}last-event-id: 1\r\ncookie: a=b\r\n\r\n`,
  `GET /openapi.json HTTP/1.0\r\n${HOST}\r\n`,
  `${POST}content-length: ${BODY.length}\r\n\r\n${BODY}`,
  `${POST}transfer-encoding: chunked\r\n\r\n${BODY.length.toString(16)}\r\n${BODY}\r\n0\r\n\r\n`,
  UPGRADE,
];
const EDGE_BYTES = [0, 1, 0x7f, 0x80, 0xc0, 0xc6, 0xcf, 0xdb, 0xdd, 0xff];
const WEBSOCKET_BINARY = 0x82;
const WEBSOCKET_PING = 0x89;

function u32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

function clientFrame(operation: readonly PackValue[]): Buffer {
  const out = new OutBuffer();
  const position = beginFrame(out);
  encodeRequest(out, 1, 1_000, operation);
  endFrame(out, position, 1);
  return Buffer.from(out.take());
}

function peerFrame(encode: (out: OutBuffer) => void): Buffer {
  const out = new OutBuffer();
  encode(out);
  return Buffer.from(out.take());
}

/** A masked WebSocket frame whose mask is 0. */
function webSocketFrame(opcode: number, payload: Buffer): Buffer {
  const { length } = payload;
  const size = length < 126 ? [0x80 | length] : [0xfe, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(opcode, ...size, 0, 0, 0, 0), payload]);
}

export class BadInput {
  private readonly peerFrames: readonly Buffer[];

  /** The peer hellos have the real cluster id, and a disk id that no member has. */
  constructor(
    private readonly random: Prng,
    clusterId: Uint8Array,
  ) {
    const diskId = new Uint8Array(ID_BYTES);
    const hello = {
      version: PEER_VERSION,
      featureLevel: FEATURE_LEVEL_MAX,
      nodeId: 2,
      clusterId,
      diskId,
    };
    const hellos = [
      PeerKind.BackupHello,
      PeerKind.Hello,
      PeerKind.FetchHello,
      PeerKind.ForwardHello,
    ];
    this.peerFrames = [
      ...hellos.map((kind) => peerFrame((out) => encodePeerHello(out, hello, crc32, kind))),
      peerFrame((out) => encodeBootstrapRequest(out, crc32)),
      peerFrame((out) => encodeBootstrapRecord(out, this.noise(200), crc32)),
      peerFrame((out) => encodeCredential(out, this.noise(40), crc32)),
      peerFrame((out) => encodeSnapshotRequest(out, 1, crc32)),
      peerFrame((out) => encodeChunkRequest(out, { index: 1, position: 0 }, crc32)),
    ];
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)] as Item;
  }

  noise(length: number): Buffer {
    return Buffer.from(Array.from({ length }, () => this.random.below(256)));
  }

  /** A valid beginning of a connection. */
  handshake(protocol: Protocol): Buffer {
    if (protocol === 'peer') return this.peerFrames[0] as Buffer;
    if (protocol === 'http') return Buffer.from(`GET /livez HTTP/1.1\r\n${HOST}\r\n`);
    return protocol === 'client' ? clientFrame(helloOperation('malformed')) : Buffer.from(UPGRADE);
  }

  /** The beginning of a valid message, whose end never comes. */
  unfinished(protocol: Protocol): Buffer {
    const whole = this.valid(protocol);
    return whole.subarray(0, this.random.below(whole.length));
  }

  /** Many valid requests, for a connection that reads no reply. */
  flood(protocol: Protocol): Buffer {
    const ping = webSocketFrame(WEBSOCKET_PING, this.noise(100));
    return Buffer.concat(Array(100).fill(protocol === 'websocket' ? ping : this.valid(protocol)));
  }

  malformed(protocol: Protocol): Buffer {
    switch (this.random.below(8)) {
      case 0:
        return this.noise(1 + this.random.below(2_000));
      case 1:
        return Buffer.concat([Buffer.of(0x16, 3, 1, 0, 200, 1), this.noise(199)]);
      case 2:
        return this.oversized(protocol);
      case 3:
        return this.mutate(this.valid(protocol));
      default:
        return Buffer.concat([this.reframed(protocol), this.reframed(protocol)]);
    }
  }

  private valid(protocol: Protocol): Buffer {
    if (protocol === 'peer') return this.pick(this.peerFrames);
    if (protocol === 'http') return Buffer.from(this.pick(REQUESTS));
    const frame = clientFrame(this.pick(OPERATIONS));
    return protocol === 'client' ? frame : webSocketFrame(WEBSOCKET_BINARY, frame);
  }

  /** A mutated body in a correct frame. */
  private reframed(protocol: Protocol): Buffer {
    if (protocol === 'http') return this.mutate(this.valid(protocol));
    if (protocol === 'websocket') return webSocketFrame(WEBSOCKET_BINARY, this.reframed('client'));
    const headerBytes = protocol === 'peer' ? PEER_HEADER_BYTES : FRAME_HEADER_BYTES;
    const body = this.mutate(this.valid(protocol).subarray(headerBytes));
    const checksum = protocol === 'peer' ? [u32(crc32(body))] : [];
    return Buffer.concat([u32(body.length), ...checksum, body]);
  }

  private oversized(protocol: Protocol): Buffer {
    const filler = Buffer.alloc(100_000, 'a');
    const length = this.pick([1 << 20, (1 << 20) + 5, 9 << 20, 0xffff_ffff]);
    const heads: Readonly<Record<Protocol, Buffer>> = {
      client: u32(length),
      peer: u32(length),
      http: Buffer.from(this.pick([`${POST}content-length: ${length}\r\n\r\n`, `${POST}x: `])),
      websocket: Buffer.concat([Buffer.of(WEBSOCKET_BINARY, 0xff), u32(0), u32(length), u32(0)]),
    };
    return Buffer.concat([heads[protocol], filler]);
  }

  private mutate(original: Buffer): Buffer {
    const bytes = [...original];
    for (let left = 1 + this.random.below(3); left > 0; left -= 1) {
      const byte = this.pick([this.pick(EDGE_BYTES), this.random.below(256)]);
      const [removed, added] = this.pick([
        [1, [byte]],
        [1, [byte]],
        [0, [byte]],
        [1, []],
      ] as const);
      bytes.splice(this.random.below(bytes.length + 1), removed, ...added);
    }
    return Buffer.from(bytes);
  }
}
