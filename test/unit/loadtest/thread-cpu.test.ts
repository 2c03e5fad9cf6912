/** The CPU time per operation between two readings of the threads of processes 1 and 5. */
import t from 'tap';
import { type ThreadReading, threadCpuBetween } from '../../../loadtest/meters/thread-cpu.js';

function reading(processesUs: number, threads: Record<number, number>): ThreadReading {
  const threadsUs = new Map(Object.entries(threads).map(([id, us]) => [Number(id), us]));
  return { pids: [1, 5], threadsUs, processesUs };
}

const before = reading(1_000, { 1: 800, 2: 100, 5: 100 });

t.test('the busiest thread is the one that used most since, even a new one', async (t) => {
  const after = reading(1_000, { 1: 810, 2: 130, 5: 120, 6: 40 });
  t.strictSame(threadCpuBetween(before, after, 10), { busiest: 4, main: 2, all: 10 });
});

t.test('an ended thread counts in the total, and an ended process voids it', async (t) => {
  t.equal(threadCpuBetween(before, reading(1_500, { 1: 810, 5: 120 }), 10)?.all, 50);
  t.equal(threadCpuBetween(before, reading(1_500, { 1: 810 }), 10), null);
});
