/** Which writes of a long run are in the cell, and which errors a client of it may meet. */
import t from 'tap';
import { ErrorCode, HoldfastError } from '../../../src/client/errors.js';
import { ObjectStoreError } from '../../../src/guards/object-store/s3-store.js';
import { StaleTokenError, unknownWrite } from '../../../src/guards/stale-token.js';
import { isExpected, outcomeOf } from '../../guards/write-errors.js';
import { type WriteOutcome, type WriteRecord, writtenCell } from '../../guards/written.js';
import { matchExactly } from '../../repo/match-exactly.js';

const FENCE = { lock: 'l', token: 7 };

function write(token: number, after: number, outcome: WriteOutcome = 'accepted'): WriteRecord {
  return { token, after, outcome };
}

t.test('accepted writes must be stored, and refused ones must not', async (t) => {
  const records = [write(1, 0), write(5, 1), write(3, 1, 'none'), write(9, 5)];
  t.same(writtenCell(records, 9), { lost: 0, applied: 0, faults: [] });
  t.same(writtenCell([], 0), { lost: 0, applied: 0, faults: [] }, 'nothing was written');
});

t.test('a write of unknown outcome does not hide a lost write', async (t) => {
  // Two accepted writes and two in the cell: a count would see nothing.
  const hidden = [write(1, 0), write(5, 1), write(9, 1, 'unknown')];
  t.same(writtenCell(hidden, 9), { lost: 1, applied: 1, faults: [] });
  const done = [write(1, 0), write(5, 1, 'unknown'), write(9, 5)];
  t.same(writtenCell(done, 9), { lost: 0, applied: 1, faults: [] });
  const undone = [write(1, 0), write(5, 1, 'unknown'), write(9, 1)];
  t.same(writtenCell(undone, 9), { lost: 0, applied: 0, faults: [] });
});

t.test('a stale write that got through is seen, whichever came last', async (t) => {
  const over = [write(1, 0), write(5, 1), write(9, 1)];
  t.equal(writtenCell(over, 5).lost, 1, 'over the newer one');
  t.equal(writtenCell(over, 9).lost, 1, 'between the reading and the writing of the newer one');
  t.equal(writtenCell([write(1, 0), write(5, 1)], 0).lost, 2, 'the cell was emptied');
});

t.test('an impossible stored result is a fault', async (t) => {
  const faultsOf = (records: WriteRecord[], last: number) => writtenCell(records, last).faults;
  matchExactly(t, faultsOf([write(1, 0)], 9), ['token 9 is in the cell, and no client wrote it']);
  matchExactly(t, faultsOf([write(1, 0, 'none')], 1), ['token 1 was refused, and has written']);
  matchExactly(t, faultsOf([write(1, 0), write(1, 0)], 1), ['token 1 has written twice']);
  matchExactly(t, faultsOf([write(1, 2), write(2, 1)], 1), [
    'token 1 has written after 2, which is not below it',
  ]);
});

t.test('errors are classified by the outcome of the write', async (t) => {
  t.equal(outcomeOf(new StaleTokenError('s3', FENCE, 9)), 'none');
  t.equal(outcomeOf(new StaleTokenError('s3', FENCE, 9, 'unknown')), 'unknown');
  t.equal(outcomeOf(unknownWrite('redis', FENCE, new Error('cut'))), 'unknown');
  t.equal(outcomeOf(new ObjectStoreError(503, 'slow down')), 'unknown');
});

t.test('errors of the client, of guards and of cut connections are expected', async (t) => {
  t.ok(isExpected(new HoldfastError(ErrorCode.LeaseExpired)));
  t.ok(isExpected(new ObjectStoreError(503, 'slow down')));
  t.ok(isExpected(Object.assign(new Error('idle in transaction'), { code: '25P03' })));
  t.ok(isExpected(new Error('Connection terminated unexpectedly')));
  t.ok(isExpected(Object.assign(new Error('database is locked'), { errcode: 5 })));
  const cause = Object.assign(new Error('other side closed'), { code: 'UND_ERR_SOCKET' });
  t.ok(isExpected(new TypeError('fetch failed', { cause })));
  t.ok(isExpected(new DOMException('too long', 'TimeoutError')));
});

t.test('every other error is a fault', async (t) => {
  t.notOk(isExpected(new TypeError('undefined is not a function')));
  t.notOk(isExpected(Object.assign(new Error('duplicate key'), { code: '23505' })));
  t.notOk(isExpected(new Error('WRONGTYPE')));
  t.notOk(isExpected(Object.assign(new Error('disk I/O error'), { errcode: 10 })));
  t.notOk(isExpected('text'));
});
