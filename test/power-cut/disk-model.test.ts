/** The model of a disk loses what a power cut may lose, and nothing else. */
import t from 'tap';
import { Prng } from '../../src/collections/prng.js';
import { DiskModel, type Tree } from './disk-model.js';
import { SECTOR_BYTES } from './file-model.js';
import { survivalOf } from './replay.js';
import { Kind } from './trace.js';

type Call = readonly [kind: number, inode: number, payload?: string, offset?: number];

const [DISK, FILE, OTHER] = [1, 2, 3];
const DURABLE_FILE: Call[] = [
  [Kind.Create, FILE, 'd/f'],
  [Kind.Flush, DISK],
];

/** Each file as its name and the first byte of each sector, with `_` for zero. */
function describe(tree: Tree): string {
  const files = [...tree].map(([name, file]) => {
    if (file === null) return `${name}/`;
    const { head, size } = file.content;
    const length = Math.ceil(size / SECTOR_BYTES);
    const firsts = Array.from({ length }, (_, at) => head[at * SECTOR_BYTES] || 0x5f);
    return `${name}=${Buffer.from(firsts)}`;
  });
  return files.sort().join(' ');
}

function outcomes(...calls: Call[]): string[] {
  const model = new DiskModel();
  const note = { is: 'present', disk: 'd', path: 'd', inode: DISK } as const;
  model.apply({ kind: Kind.Note, inode: 0, offset: 0, payload: Buffer.alloc(0), note });
  for (const [kind, inode, text = '', offset = 0] of calls) {
    model.apply({ kind, inode, offset, payload: Buffer.from(text), note: null });
  }
  const trees = Array.from({ length: 500 }, (_, at) => model.cut('d', survivalOf(new Prng(at))));
  return [...new Set(trees.map(describe))].sort();
}

function write(letters: string, sector = 0): Call {
  const text = [...letters].map((letter) => letter.repeat(SECTOR_BYTES)).join('');
  return [Kind.Write, FILE, text, sector * SECTOR_BYTES];
}

t.test('an unflushed write is torn at any sector, and a flushed one is whole', async (t) => {
  const calls: Call[] = [...DURABLE_FILE, write('aa'), [Kind.Flush, FILE], write('bb')];
  t.strictSame(outcomes(...calls), ['f=aa', 'f=ab', 'f=ba', 'f=bb']);
  t.strictSame(outcomes(...calls, [Kind.Flush, FILE]), ['f=bb']);
});

t.test('a file may grow without its bytes', async (t) => {
  t.strictSame(outcomes(...DURABLE_FILE, write('a')), ['f=', 'f=_', 'f=a']);
});

t.test('O_DSYNC flushes only its own write', async (t) => {
  const calls: Call[] = [...DURABLE_FILE, write('aa'), write('b', 1), [Kind.WriteFlushed, FILE]];
  t.strictSame(outcomes(...calls), ['f=_b', 'f=ab']);
});

t.test('flushing a file or a directory does not flush its name', async (t) => {
  t.strictSame(outcomes([Kind.Create, FILE, 'd/f'], write('a'), [Kind.Flush, FILE]), ['', 'f=a']);
  const nested: Call[] = [
    [Kind.Mkdir, OTHER, 'd/s'],
    [Kind.Create, FILE, 'd/s/f'],
  ];
  t.strictSame(outcomes(...nested, [Kind.Flush, OTHER]), ['', 's/ s/f=']);
});

t.test('a rename is atomic, and does not flush the bytes', async (t) => {
  const calls: Call[] = [...DURABLE_FILE, write('a'), [Kind.Rename, 0, 'd/g\0d/f']];
  t.strictSame(outcomes(...calls), ['f=', 'f=_', 'f=a', 'g=', 'g=_', 'g=a']);
  t.strictSame(outcomes(...calls, [Kind.Flush, DISK]), ['g=', 'g=_', 'g=a']);
});

t.test('a link and the removal of another name are independent', async (t) => {
  const calls: Call[] = [...DURABLE_FILE, [Kind.Link, 0, 'd/g\0d/f'], [Kind.Remove, 0, 'd/f']];
  t.strictSame(outcomes(...calls), ['', 'f=', 'f= g=', 'g=']);
});

t.test('a trace with a hole is rejected', async (t) => {
  t.throws(() => outcomes(write('a')), /lacks the creation/);
  t.throws(() => outcomes(...DURABLE_FILE, [Kind.Map, FILE, 'd/f']), /through a mapping/);
});
