/** The planted bugs of Raft and of access control, which only .ci/long hunts, fit the sources. */
import t from 'tap';
import { FORWARDED_AS_NODE, HOLES, LEAKS, patchesOf } from '../../cluster/security/plants.js';
import { PLANTS } from '../../paper/patched-raft.js';
import { changedSources } from './image.js';

t.test('every bug of Raft can be planted', async (t) => {
  t.ok(PLANTS.length > 0);
  for (const { name, file, find, replace } of PLANTS) {
    t.doesNotThrow(() => changedSources([{ file: `core/raft/${file}`, find, replace }]), name);
  }
});

t.test('the bugs of access control can be planted, each list in one node', async (t) => {
  for (const plants of [HOLES, LEAKS, [FORWARDED_AS_NODE]]) {
    t.ok(changedSources(patchesOf(plants)).size > 0, plants[0]![0]);
  }
});
