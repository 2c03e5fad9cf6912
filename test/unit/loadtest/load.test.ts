/** The names that loads lock in turn. */
import t from 'tap';
import { makeNames, RoundRobin } from '../../../loadtest/loads/load.js';

t.test('a name repeats only after all others were used', async (t) => {
  const names = new RoundRobin(makeNames(3));
  const taken = Array.from({ length: 7 }, () => Buffer.from(names.take()).toString());
  const wanted = ['load/0', 'load/1', 'load/2', 'load/0', 'load/1', 'load/2', 'load/0'];
  t.same(taken, wanted);
});
