import assert from 'node:assert/strict';
import { crc32 } from 'node:zlib';
import t from 'tap';
import { defaultSettings } from '../../../../src/schema/settings.js';
import {
  type BootstrapMember,
  type BootstrapRecord,
  decodeBootstrap,
  encodeBootstrap,
} from '../../../../src/wire/disk/bootstrap-record.js';
import { OutBuffer } from '../../../../src/wire/msgpack/out-buffer.js';
import type { PackValue } from '../../../../src/wire/msgpack/writer.js';
import {
  decodeBootstrapRecord,
  decodeBootstrapResponse,
  decodeBootstrapStored,
  encodeBootstrapRecord,
  encodeBootstrapRequest,
  encodeBootstrapResponse,
  encodeBootstrapStored,
  isBootstrapRequest,
} from '../../../../src/wire/peer/bootstrap.js';
import {
  isPeerFrameIntact,
  PEER_HEADER_BYTES,
  PeerKind,
} from '../../../../src/wire/peer/messages.js';
import { fc } from '../../../repo/fast-check.js';
import { bitFlips, holds, packOurs, unpackOracle } from '../oracle.js';

const checksum = (bytes: Uint8Array): number => crc32(bytes);

function member(nodeId: number): BootstrapMember {
  return {
    nodeId,
    diskId: new Uint8Array(16).fill(nodeId),
    peer: `10.0.0.${nodeId}:7600`,
    client: `10.0.0.${nodeId}:7400`,
    zone: nodeId % 2 === 0 ? null : 'zone-a',
    isLearner: false,
  };
}

const RECORD: BootstrapRecord = {
  clusterId: new Uint8Array(16).fill(0xc1),
  members: [1, 2, 3, 4, 5].map(member),
  membersIndex: 0,
  settings: defaultSettings(),
  featureLevel: 1,
};

t.test('a record is read as it was written', async (t) => {
  t.same(decodeBootstrap(encodeBootstrap(RECORD)), RECORD);
});

t.test('equal records are equal bytes, whatever the order of members', async (t) => {
  const shuffled = { ...RECORD, members: [...RECORD.members].reverse() };
  t.same(encodeBootstrap(shuffled), encodeBootstrap(RECORD));
  const other = { ...RECORD, settings: { ...RECORD.settings, idleLocksMax: 5 } };
  t.notSame(encodeBootstrap(other), encodeBootstrap(RECORD));
});

t.test('a record that is valid but written otherwise is refused', async (t) => {
  const bytes = encodeBootstrap(RECORD);
  t.same([...bytes.subarray(0, 3)], [0x95, 1, 1]);
  const wider = Uint8Array.from([0x95, 0xcc, 1, ...bytes.subarray(2)]);
  t.same(unpackOracle(wider), unpackOracle(bytes));
  t.match(decodeBootstrap(wider), /canonical form/);
});

/** The record's array with one part changed by `change`. */
function altered(change: (parts: PackValue[]) => void): Uint8Array {
  const parts = unpackOracle(encodeBootstrap(RECORD)) as PackValue[];
  change(parts);
  return packOurs(parts);
}

/** The record with one field of its second member changed. */
function withMember(field: number, value: PackValue): Uint8Array {
  return altered((parts) => {
    const rows = parts[3] as PackValue[][];
    rows[1]![field] = value;
  });
}

t.test('an invalid bootstrap record is refused with a reason', async (t) => {
  const cases: readonly (readonly [RegExp, Uint8Array])[] = [
    [/not a bootstrap record/, new Uint8Array(0)],
    [/not a bootstrap record/, packOurs('x')],
    [/not a bootstrap record/, packOurs([1, 2, 3])],
    [/larger/, new Uint8Array(20_000)],
    [/format 2/, altered((parts) => parts.splice(0, 1, 2))],
    [/feature level/, altered((parts) => parts.splice(1, 1, 0))],
    [/cluster id/, altered((parts) => parts.splice(2, 1, new Uint8Array(15)))],
    [/no members/, altered((parts) => parts.splice(3, 1, []))],
    [/10 members/, altered((parts) => parts.splice(3, 1, new Array(10).fill(null)))],
    [/member 2/, withMember(0, 0)],
    [/member 2/, withMember(0, 70_000)],
    [/member 2/, withMember(1, 'disk')],
    [/member 2/, withMember(2, '')],
    [/member 2/, withMember(3, 'x'.repeat(261))],
    [/member 2/, withMember(4, 'z'.repeat(65))],
    [/order or twice/, withMember(0, 1)],
    [/disk id of another/, withMember(1, member(1).diskId)],
    [/settings/, altered((parts) => parts.splice(4, 1, null))],
    [/wanted 18/, altered((parts) => parts.splice(4, 1, []))],
    [
      /lacks the setting leaseTtlMsDefault/,
      altered((parts) => (parts[4] as PackValue[][]).reverse()),
    ],
    [
      /waitMsGreatest 0, which is out of range/,
      altered((parts) => (parts[4] as PackValue[][])[6]!.splice(1, 1, 0)),
    ],
  ];
  for (const [wanted, bytes] of cases) t.match(decodeBootstrap(bytes), wanted, String(wanted));
});

t.test('cut and damaged records are refused or another record, never thrown on', async (t) => {
  const bytes = encodeBootstrap(RECORD);
  for (let end = 0; end < bytes.length; end += 1) {
    if (typeof decodeBootstrap(bytes.slice(0, end)) !== 'string') t.fail(`cut to ${end}`);
  }
  for (const flipped of bitFlips(bytes)) {
    const record = decodeBootstrap(flipped);
    if (typeof record !== 'string') assert.deepEqual(encodeBootstrap(record), flipped);
  }
  t.pass('every cut and every flip');
});

function frameOf(encode: (out: OutBuffer) => void): Uint8Array {
  const out = new OutBuffer();
  encode(out);
  return out.take().slice();
}

t.test('the bootstrap messages ask, tell, offer and answer are decoded', async (t) => {
  const start = PEER_HEADER_BYTES;
  const ask = frameOf((out) => encodeBootstrapRequest(out, checksum));
  t.ok(isBootstrapRequest(ask, start, ask.length));
  const bytes = encodeBootstrap(RECORD);
  for (const record of [bytes, null]) {
    for (const zone of [null, 'z', 'rack-1', 'z'.repeat(64)]) {
      const told = { nodeId: 3, diskId: new Uint8Array(16).fill(9), record, zone };
      const tell = frameOf((out) => encodeBootstrapResponse(out, told, checksum));
      t.same(decodeBootstrapResponse(tell, start, tell.length), told);
      t.notOk(isBootstrapRequest(tell, start, tell.length));
    }
  }
  const offer = frameOf((out) => encodeBootstrapRecord(out, bytes, checksum));
  t.ok(isPeerFrameIntact(offer, 0, offer.length, checksum));
  t.same(decodeBootstrapRecord(offer, start, offer.length), bytes);
  const answer = { isStored: false, reason: 'another disk' };
  const stored = frameOf((out) => encodeBootstrapStored(out, answer, checksum));
  t.same(decodeBootstrapStored(stored, start, stored.length), answer);
  t.equal(decodeBootstrapResponse(stored, start, stored.length), null);
  t.equal(decodeBootstrapRecord(stored, start, stored.length), null);
  t.equal(decodeBootstrapStored(offer, start, offer.length), null);
});

/** The body of a tell of these parts. */
function tellOf(...parts: PackValue[]): Uint8Array {
  return Uint8Array.from([PeerKind.BootstrapResponse, ...packOurs(parts)]);
}

t.test('a tell message from an older build decodes without a zone', async (t) => {
  const disk = new Uint8Array(16).fill(9);
  const old = tellOf(3, disk, null);
  const told = { nodeId: 3, diskId: disk, record: null, zone: null };
  t.same(decodeBootstrapResponse(old, 0, old.length), told);
  const ours = frameOf((out) => encodeBootstrapResponse(out, told, checksum));
  t.same(ours.subarray(PEER_HEADER_BYTES), old, 'and an unlabelled node is read by such a build');
});

t.test('a malformed tell message is refused', async (t) => {
  const disk = new Uint8Array(16).fill(9);
  const cases: readonly Uint8Array[] = [
    tellOf(3, disk),
    tellOf(3, disk, null, null),
    tellOf(3, disk, null, ''),
    tellOf(3, disk, null, 'z'.repeat(65)),
    tellOf(3, disk, null, 7),
    tellOf(3, disk, null, disk),
    tellOf(3, disk, null, 'a', 'b'),
    tellOf(0, disk, null, 'a'),
    tellOf(70_000, disk, null, 'a'),
    tellOf(3, disk.slice(1), null, 'a'),
    tellOf(3, disk, 'record', 'a'),
  ];
  for (const body of cases) t.equal(decodeBootstrapResponse(body, 0, body.length), null);
});

t.test('bootstrap messages of any bytes never throw', async (t) => {
  holds(
    t,
    fc.property(fc.integer({ min: 4, max: 7 }), fc.uint8Array({ maxLength: 80 }), (kind, rest) => {
      const body = Uint8Array.from([kind, ...rest]);
      decodeBootstrapResponse(body, 0, body.length);
      decodeBootstrapRecord(body, 0, body.length);
      decodeBootstrapStored(body, 0, body.length);
      isBootstrapRequest(body, 0, body.length);
    }),
    { numRuns: 500 },
  );
  const huge = new Uint8Array(40_000).fill(6);
  t.equal(decodeBootstrapRecord(huge, 0, huge.length), null);
});
