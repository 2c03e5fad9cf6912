/** The model of the exchange between shards. At full size it has a third shard too. */
import t from 'tap';
import { sized } from '../../repo/size.js';
import { explore } from './explore.js';
import { LARGE_SCENES, type Scene, SMALL_SCENES } from './scenes.js';
import { ERRORS, type PlantedError } from './world.js';

t.setTimeout(0);

t.test('no order of steps breaks a promise', async (t) => {
  for (const scenes of sized([SMALL_SCENES], [SMALL_SCENES, LARGE_SCENES])) {
    for (const [name, scene] of Object.entries(scenes)) {
      const { states, ...finding } = explore(scene);
      t.strictSame(finding, { violation: null, trace: [] }, `${name}: ${states} states`);
    }
  }
});

t.test('each rule is needed', async (t) => {
  for (const [error, name] of Object.entries(ERRORS)) {
    const { violation, trace } = explore(SMALL_SCENES[name] as Scene, error as PlantedError);
    t.not(violation, null, `${error}: ${violation} after ${trace.join('; ')}`);
  }
});
