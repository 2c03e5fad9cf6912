/**
 * The codecs that the schema drives agree with the hand-written ones of version 0.1.0: on
 * what is accepted, on the field that is blamed, on request digests and on the bytes of replies.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t, { type Test } from 'tap';
import { Command } from '../../src/core/locks/command.js';
import { digestParameters } from '../../src/core/locks/dedup/parameters.js';
import { MachineState } from '../../src/core/locks/machine-state.js';
import { Outcome } from '../../src/core/locks/outcome.js';
import {
  COMMAND_ROWS,
  CommandKind,
  FEATURE_LEVEL_WHOLE_DIGEST,
} from '../../src/schema/commands.js';
import type { CommandRow } from '../../src/schema/define.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { faultField } from '../../src/schema/faults.js';
import { defaultSettings } from '../../src/schema/settings.js';
import { decodeOperation } from '../../src/wire/client/operation.js';
import { decodeQuery, Query } from '../../src/wire/client/query.js';
import { encodeOutcome } from '../../src/wire/client/reply.js';
import { OutBuffer } from '../../src/wire/msgpack/out-buffer.js';
import type { PackValue } from '../../src/wire/msgpack/writer.js';
import { fc } from '../repo/fast-check.js';
import { holds, packOurs, trimmed, validOperations } from '../unit/wire/oracle.js';
import { buildOldCommit, testWithOldBuild, VERSION_0_1_COMMIT } from './older-build.js';

const ID = new Uint8Array(16).fill(3);
const SIZES = [0, 1, 16, 64, 65, 128, 129, 255, 256, 512, 513, 1_024, 1_025];
const VALUES: readonly PackValue[] = [
  ...[null, true, false, -1, 1.5, 2, 3, 4, 250, 251, 30_000, 30_001, 65_535, 65_536, 2 ** 32],
  ...SIZES,
  ...SIZES.map((size) => 'x'.repeat(size)),
  ...[ID, 'a\nb', '1.2', Uint8Array.of(0xff), [], [1], [0], [[1, 0]], [[0, 1]], [4, 5]],
];

/** One valid request of each command that a client may send. */
const REQUESTS: readonly PackValue[][] = [
  [1, 1, 'client', 'credential'],
  [5, ID, ID],
  [6, 'a', true, 1],
  [7, 'a', 'b', 5, false],
  [8, ID, 5],
  [8, null, 'id'],
  [9, 'a', 1],
  [11, 'a', null, 1, false],
  [11, null, 'a', null, true],
  [12, 1],
  [13, 1],
  [14, 1, 1],
  [15, 'a', 1, 1, 1],
  [16, 'a', ID, 5, ID],
  [17, 1, 6, ID, 'h:1', 'h:2', 'zone', 'ops', 'why'],
  [17, 3, 6, null, null, null, null, 'ops', 'why'],
  [18, 1, '1.2', 5],
  [32, 'id', null, null, ID, 1_000, 'note'],
  [33, null, ID, null, null, 1_000],
  [34, 5, ID, 4, null],
  [36, 5, ID, 4, null, 'a', 1_000, 0, 0, 1, 1, 1, 'owner', 'note', 1, 1, 1],
  [37, null, null, null, null, ID, 1_000, 'note'],
  [38, 'id', null, null, null, ID],
  [39, null, ID, null, null, 5],
  [39, null, null, null, null, 'id'],
  [40, null, null, null, null, [1, 2]],
  [41, null, null, null, null, [[1, 2]]],
  [42, 'id', null, null, null, 'a', ID, 1, 'ops', 'why'],
  [43, 'id', null, null, null, 'a', null, 'ops', 'why'],
  [44, 'id', null, null, null, null, '', 'ops', 'why'],
  [45, 'id', null, null, null, ID, 'ops', 'why'],
  [46, 'id', null, null, null, 'a', 1, 2, 1, 'redis'],
  [62, null, null, null, null, 'why'],
];

const CURRENT = {
  ...{ Command, Query, MachineState, Outcome, OutBuffer, COMMAND_ROWS },
  ...{ decodeOperation, decodeQuery, faultField, digestParameters, encodeOutcome },
};
type Codecs = typeof CURRENT;

async function loadReleased(): Promise<Codecs> {
  const directory = buildOldCommit('whole', VERSION_0_1_COMMIT);
  const files = [
    ...['command', 'machine-state', 'outcome', 'parameters'].map((name) => `core/locks/${name}`),
    ...['operation', 'query', 'fault', 'reply', 'out-buffer', 'commands'].map((n) => `wire/${n}`),
  ];
  const urls = files.map((file) => pathToFileURL(path.join(directory, `src/${file}.js`)).href);
  return Object.assign({}, ...(await Promise.all(urls.map((url) => import(url)))));
}

/** Returns a function from a request to the field that is blamed, or else to its digest. */
function judgeOf(codecs: Codecs): (request: readonly PackValue[]) => string {
  const state = new codecs.MachineState(defaultSettings(), new Uint32Array(4), new Uint32Array(2));
  const command = new codecs.Command();
  return (request) => {
    const bytes = packOurs(request);
    const kind = Number(request[0]);
    if (kind < CommandKind.SessionOpen) {
      return codecs.faultField(codecs.decodeQuery(bytes, 0, bytes.length, new codecs.Query()));
    }
    const fault = codecs.faultField(codecs.decodeOperation(bytes, 0, bytes.length, command));
    const hasNoDigest = [35, 40, 41].includes(kind);
    if (fault !== '' || hasNoDigest) return fault;
    codecs.digestParameters(state, command);
    return `digest ${state.parameters0} ${state.parameters1}`;
  };
}

function replyOf(codecs: Codecs, fields: Partial<Outcome>): string {
  const out = new codecs.OutBuffer();
  codecs.encodeOutcome(out, 7, Object.assign(new codecs.Outcome(), fields));
  return Buffer.from(out.take()).toString('hex');
}

/** The outcome as it could be below feature level 6, or none. */
function withoutPrimitives(outcome: Partial<Outcome>): Partial<Outcome>[] {
  const { code, kind } = outcome;
  if (code === OutcomeCode.Deadlock || code === OutcomeCode.ModeMismatch) return [];
  if (code === OutcomeCode.WrongShard) return [];
  if (code === OutcomeCode.LockBusy) return [{ ...outcome, cause: 0 }];
  const hasGrant = kind === CommandKind.Acquire || kind === CommandKind.Cancel;
  return [hasGrant ? { ...outcome, holderSince: 0, holderPrincipal: 0 } : outcome];
}

function isReleased(rows: readonly CommandRow[], { number }: CommandRow, position = -1): boolean {
  const row = rows.find((each) => each.number === number);
  return row !== undefined && position < row.fields.length;
}

/** Of several wrong fields, either may be named. */
function hasSeveralFaults(changed: readonly PackValue[], valid: readonly PackValue[]): boolean {
  const [kind, first, second] = changed;
  if (kind === CommandKind.Watch) return first !== null && second !== null;
  return changed.length < valid.length && (changed.length <= 2 || kind === CommandKind.Member);
}

async function compare(t: Test): Promise<void> {
  const released = await loadReleased();
  const [now, before] = [judgeOf(CURRENT), judgeOf(released)];

  const different: string[] = [];
  for (const request of REQUESTS) {
    t.match(now(request), /^(digest|$)/, `${request[0]} is valid`);
    for (let at = 1; at < request.length; at += 1) {
      for (const changed of [request.slice(0, at), ...VALUES.map((to) => request.with(at, to))]) {
        const [ours, theirs] = [now(changed), before(changed)];
        if (ours === theirs) continue;
        // A JSON Web Token is longer than version 0.1.0 allowed.
        if (theirs === 'credential' && String(changed[at]).length > 1_024) continue;
        const isRejected = [ours, theirs].every((each) => /^[a-z_]+$/.test(each));
        if (isRejected && hasSeveralFaults(changed, request)) continue;
        different.push(`${JSON.stringify(changed).slice(0, 90)}: '${ours}', was '${theirs}'`);
      }
    }
  }
  t.strictSame(different, [], 'the same verdict on each change of one element');

  holds(
    t,
    fc.property(validOperations, (operation) => {
      for (const form of [operation, trimmed(operation)]) assert.equal(now(form), before(form));
    }),
    { numRuns: 1_000 },
  );

  const numbers = { entryTime: 2 ** 40, id0: -1, secret3: 4, revision: 6, deadline: 7, ttlMs: 8 };
  const more = { ahead: 9, holderSince: 10, holderPrincipal: 11, blob: Uint8Array.of(97) };
  for (const { number: kind, name } of released.COMMAND_ROWS.filter((row) => row.isLogged)) {
    const outcomes = Object.values(OutcomeCode).flatMap((code) =>
      [{ token: 5 }, { cause: 2, replay: true }].map((each) => {
        return { ...numbers, ...more, ...each, kind, code };
      }),
    );
    const known = outcomes.flatMap(withoutPrimitives);
    t.strictSame(
      known.map((outcome) => replyOf(CURRENT, outcome)),
      known.map((outcome) => replyOf(released, outcome)),
      `the replies to ${name}`,
    );
    // The first byte has the number of elements.
    const isExtension = (outcome: Partial<Outcome>): boolean =>
      replyOf(CURRENT, outcome).startsWith(replyOf(released, outcome).slice(2), 2);
    t.ok(outcomes.every(isExtension), 'primitives only append to them');
  }

  const ungated = COMMAND_ROWS.filter((row) => row.isLogged).flatMap((row) => {
    if (row.level > FEATURE_LEVEL_WHOLE_DIGEST) return [];
    if (!isReleased(released.COMMAND_ROWS, row)) return [row.name];
    const added = row.fields.filter((_, at) => !isReleased(released.COMMAND_ROWS, row, at));
    return added.filter(({ level }) => level <= FEATURE_LEVEL_WHOLE_DIGEST).map(({ name }) => name);
  });
  t.strictSame(ungated, [], 'whatever version 0.1.0 cannot apply has a later level');
}

testWithOldBuild(t, 'the codecs of version 0.1.0', compare);
