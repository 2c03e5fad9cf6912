/** The window follows the cases that it shares with the Go and Java clients. */
import { readFileSync } from 'node:fs';
import t from 'tap';
import { type Acknowledgement, Sequences } from '../../../../src/client/session/sequences.js';
import { projectFile } from '../../../repo/paths.js';

function numbersOf(words: string[]): number[] {
  return words.flatMap((word) => {
    const [first, last = first] = word.split('-').map(Number) as [number, number?];
    return Array.from({ length: last - first + 1 }, (_, at) => first + at);
  });
}

const text = readFileSync(projectFile('src/clients/go/testdata/window-cases.txt'), 'utf8');
const cases = text.split(/^case /m).slice(1);
t.ok(cases.length > 0);
for (const [title, ...lines] of cases.map((each) => each.trim().split('\n'))) {
  t.test(title!, async (t) => {
    const window = new Sequences();
    const requests = new Map<string, Acknowledgement>();
    const carry = ([name, ...words]: string[], carried: Acknowledgement, order: number[]) => {
      requests.set(name!, carried);
      return [[carried.cumulative, ...order], numbersOf(words)];
    };
    const steps: Record<string, (words: string[]) => unknown> = {
      take: (words) => [numbersOf(words).map(() => window.take()), numbersOf(words)],
      queued: (words) => void numbersOf(words).map((each) => window.queued(each)),
      settle: (words) => void numbersOf(words).map((each) => window.settle(each)),
      acquire(words) {
        const carried = window.acknowledge();
        return carry(
          words,
          carried,
          carried.singles.toSorted((a, b) => a - b),
        );
      },
      acknowledge(words) {
        const carried = window.acknowledgeLowest();
        return carry(words, carried, [...carried.singles]);
      },
      confirm: ([name]) => window.confirm(requests.get(name!)!),
      requeue: ([name]) => window.requeue(requests.get(name!)!),
      room: (words) => [[Number(window.hasCapacity)], numbersOf(words)],
      backlog: (words) => [[Number(window.isBacklogged)], numbersOf(words)],
      unacknowledged: (words) => [[window.unacknowledged], numbersOf(words)],
    };
    for (const line of lines) {
      const [step, ...words] = line.split(' ');
      const check = steps[step!]!(words);
      if (Array.isArray(check)) t.strictSame(check[0], check[1], line);
    }
  });
}
