/** A wrong number in one of LMDB's meta pages never makes a node forget a vote or an entry. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { unlockDirectory } from '../../../../src/storage/encryption/directory-keys.js';
import { generateKeyFile, type MasterKeys } from '../../../../src/storage/encryption/master-key.js';
import { dataFile, Environment } from '../../../../src/storage/log/environment.js';
import { LogError } from '../../../../src/storage/log/log-error.js';
import { META } from '../../../../src/storage/log/meta-page.js';
import { checkDirectory } from '../../../../src/storage/scrub/directory-check.js';
import { makeEntries } from '../../../conformance/log-driver.js';
import { openLocal } from './local-log.js';

const SEGMENT = 'log/segment-0000000000000001';
const SEGMENT_BYTES = 1 << 16;
/** In the header of a tree page. */
const PAGE_TRANSACTION = 8;
const root = t.testdir({});

/** A killed node without a tail. Each term has added a vote for node 2 and an entry. */
function afterTerms(terms: number, keys: MasterKeys | null = null): string {
  const directory = fs.mkdtempSync(path.join(root, 'node-'));
  fs.mkdirSync(path.join(directory, 'log'));
  const { append, abandon } = openLocal(directory, keys, SEGMENT_BYTES);
  for (let term = 1; term <= terms; term += 1) {
    append({ hardState: { term, votedFor: 0 }, entries: makeEntries(term, term, term) });
    append({ hardState: { term, votedFor: 2 } });
  }
  abandon();
  return directory;
}

/** Changes a file, given the offsets of its newer and older meta page. */
type Change = (bytes: Buffer, newer: number, older: number) => unknown;

function changed(original: string, part: string, change: Change): string {
  const directory = fs.mkdtempSync(path.join(root, 'copy-'));
  fs.cpSync(original, directory, { recursive: true });
  const file = dataFile(path.join(directory, part));
  const bytes = fs.readFileSync(file);
  const second = bytes.readUInt32LE(META.pageBytes);
  const newer = bytes[META.transaction]! > bytes[second + META.transaction]! ? 0 : second;
  change(bytes, newer, second - newer);
  fs.writeFileSync(file, bytes);
  return directory;
}

function rootOf(bytes: Buffer, meta: number): number {
  return bytes.readUInt32LE(meta + META.mainRoot) * bytes.readUInt32LE(META.pageBytes);
}

function started(directory: string, keys: MasterKeys | null): string {
  try {
    const { found, abandon } = openLocal(directory, keys, SEGMENT_BYTES);
    abandon();
    return `term ${found.term}, vote ${found.votedFor}, ${found.lastIndex} entries`;
  } catch (error) {
    if (error instanceof LogError && /^(LOG|STATE)_CORRUPT$/.test(error.code)) return 'damage';
    throw error;
  }
}

/** What verify and two starts find, which is one result if they agree. Removes the directory. */
function outcomeOf(directory: string, masterKeys: MasterKeys | null = null): string {
  const keys = unlockDirectory(directory, masterKeys)?.keys;
  const { faults, identity, log } = checkDirectory(directory, { keys });
  const { state } = identity;
  const verified = `term ${state?.term}, vote ${state?.votedFor}, ${log.last} entries`;
  const results = [
    faults.length > 0 ? 'damage' : verified,
    started(directory, masterKeys),
    started(directory, masterKeys),
  ];
  fs.rmSync(directory, { recursive: true });
  return [...new Set(results)].join(' or ');
}

const kept = (terms: number): string => `term ${terms}, vote 2, ${terms} entries`;

for (const part of ['state', SEGMENT]) {
  t.test(`a flipped bit in a transaction number of ${part} loses nothing unnoticed`, async (t) => {
    for (const terms of [1, 2, 3, 4]) {
      const original = afterTerms(terms);
      const outcomes = [0, 1].flatMap((page) =>
        [0n, 1n, 2n, 63n].map((bit) => {
          const flip: Change = (bytes, ...metas) => {
            const at = metas[page]! + META.transaction;
            bytes.writeBigUInt64LE(bytes.readBigUInt64LE(at) ^ (1n << bit), at);
          };
          return outcomeOf(changed(original, part, flip));
        }),
      );
      t.strictSame([...new Set(outcomes)].sort(), ['damage', kept(terms)]);
    }
  });

  t.test(`a commit to ${part} that failed at its meta page is not damage`, async (t) => {
    const undo: Change = (bytes, newer) =>
      bytes.writeUInt8(bytes[newer + META.transaction]! - 2, newer + META.transaction);
    const current = generateKeyFile(path.join(t.testdir({}), 'key'));
    const keys = { current, previous: [], problems: [] };
    t.equal(outcomeOf(changed(afterTerms(5, keys), part, undo), keys), kept(5));

    const original = afterTerms(5);
    const before = part === SEGMENT ? 'term 5, vote 2, 4 entries' : 'term 5, vote 0, 5 entries';
    const remains: Record<string, Change> = {
      'it had made the file grow': (bytes, newer) => bytes.writeUInt8(1, newer + META.lastPage),
      'a later attempt has overwritten its records': (bytes, newer) => {
        const start = rootOf(bytes, newer);
        bytes.fill(7, start + 512, start + bytes.readUInt32LE(META.pageBytes));
      },
    };
    for (const [name, change] of Object.entries(remains)) {
      const both: Change = (...words) => [undo(...words), change(...words)];
      t.equal(outcomeOf(changed(original, part, both)), before, name);
    }
  });

  t.test(`an earlier root of ${part} never takes the place of the newest`, async (t) => {
    const original = afterTerms(5);
    const raise: Change = (bytes, _newer, older) =>
      bytes.writeUInt8(99, rootOf(bytes, older) + PAGE_TRANSACTION);
    t.equal(outcomeOf(changed(original, part, raise)), kept(5));
    const redirect: Change = (bytes, newer, older) =>
      bytes.writeUInt8(bytes[older + META.mainRoot]!, newer + META.mainRoot);
    t.equal(outcomeOf(changed(original, part, redirect)), 'damage');
  });
}

for (const part of ['state', SEGMENT]) {
  t.test(`a crash while a hidden commit of ${part} is recovered loses nothing`, async (t) => {
    const directory = changed(afterTerms(5), part, (bytes, newer) =>
      bytes.writeUInt8(0, newer + META.transaction),
    );
    const { commit } = Environment.prototype;
    // A commit that is cut short may have overwritten every page that LMDB takes to be free.
    Environment.prototype.commit = function (this: Environment) {
      this.close();
      const bytes = fs.readFileSync(dataFile(this.directory));
      const pageBytes = bytes.readUInt32LE(META.pageBytes);
      const start = rootOf(bytes, bytes[META.transaction] === 0 ? 0 : pageBytes);
      fs.writeFileSync(dataFile(this.directory), bytes.fill(0, start, start + pageBytes));
      throw new Error('power cut');
    };
    t.throws(() => started(directory, null), /power cut/);
    Environment.prototype.commit = commit;
    t.equal(outcomeOf(changed(directory, part, () => undefined)), kept(5));
  });
}
