/** The small scenes of the model of shards, and their planted errors. main.ts runs all scenes. */
import t from 'tap';
import { explore } from './explore.js';
import { ERRORS, SCENES, SMALL_SCENES } from './scenes.js';

t.setTimeout(0);

t.test('no order of steps breaks a promise', async (t) => {
  for (const [name, scene] of Object.entries(SMALL_SCENES)) {
    const { states, ...finding } = explore(scene);
    t.strictSame(finding, { violation: null, trace: [] }, `${name}: ${states} states`);
  }
});

t.test('each rule is needed', async (t) => {
  for (const error of Object.keys(ERRORS) as (keyof typeof ERRORS)[]) {
    const [name, sought] = ERRORS[error];
    if (!(name in SMALL_SCENES)) continue;
    t.equal(explore({ ...SCENES[name], error }, sought).violation, sought, error);
  }
});

t.test('a TTL that no shard and no backup shows needs --grace', async (t) => {
  t.equal(explore({ ...SCENES.restore, longTtlAt: -1 }).violation, 'I1');
});
