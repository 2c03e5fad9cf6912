/** Finding the watched names and prefixes that an event concerns. */
import t from 'tap';
import type { Connection } from '../../../src/replica/connections/connection.js';
import { keyOf, Topic, Watches } from '../../../src/replica/events/watch-table.js';

const connection = { accounts: [] } as unknown as Connection;

function watchesOf(prefixLists: readonly (readonly string[])[]): Watches {
  const watches = new Watches();
  for (const [at, prefixes] of prefixLists.entries()) {
    const names = prefixes.map((prefix) => Buffer.from(prefix));
    watches.add(connection, at, names, true, 1);
  }
  return watches;
}

function topicsOf(watches: Watches, name: string): string[] {
  const found: string[] = [];
  watches.forEachTopic(Buffer.from(name), ({ names }) => found.push(names.map(keyOf).join()));
  return found.sort();
}

t.test('an event is compared with no watch of other prefixes', async (t) => {
  const watches = watchesOf(Array.from({ length: 1_000 }, (_, at) => [`a/${at}/`, `b/${at}/`]));
  const comparisons = t.capture(Topic.prototype, 'matches', Topic.prototype.matches);
  t.strictSame([topicsOf(watches, 'c/7/x'), topicsOf(watches, 'b/7/x')], [[], ['a/7/,b/7/']]);
  t.equal(comparisons().length, 0);
});

t.test('topics that share a prefix are each found once, until their last watch ends', async (t) => {
  const watches = watchesOf([['a', 'bb'], ['bb', 'c'], ['bb'], ['bb', 'c'], [], ['']]);
  t.strictSame(topicsOf(watches, 'bbb'), ['', 'a,bb', 'bb', 'bb,c']);
  t.equal(watches.greatestFanOut(), 2);
  for (const correlation of [0, 1, 5]) watches.remove(connection, correlation);
  t.strictSame([topicsOf(watches, 'bbb'), topicsOf(watches, 'a')], [['bb', 'bb,c'], []]);
  watches.removeAll(connection);
  t.equal(Reflect.get(watches, 'byPrefix').size, 0, 'nothing is left');
});
