/** The model of the exchange between shards. main.ts runs it with a third shard. */
import t from 'tap';
import { explore } from './explore.js';
import { type Scene, SMALL_SCENES } from './scenes.js';
import { ERRORS, type PlantedError } from './world.js';

t.test('no order of steps breaks a promise', async (t) => {
  for (const [name, scene] of Object.entries(SMALL_SCENES)) {
    const { states, ...finding } = explore(scene);
    t.strictSame(finding, { violation: null, trace: [] }, `${name}: ${states} states`);
  }
});

t.test('each rule is needed', async (t) => {
  for (const [error, name] of Object.entries(ERRORS)) {
    const { violation, trace } = explore(SMALL_SCENES[name] as Scene, error as PlantedError);
    t.not(violation, null, `${error}: ${violation} after ${trace.join('; ')}`);
  }
});
