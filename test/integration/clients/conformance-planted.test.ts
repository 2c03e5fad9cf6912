/** The patches of `npm run conformance -- --planted` still fit the clients' sources. */
import t from 'tap';
import { copyClient } from '../../clients/adapters/build.js';
import { PLANTS } from '../../clients/planted/run.js';
import { Teardown } from '../../clients/teardown.js';

t.test('every planted omission applies, and a patch whose text is missing throws', async (t) => {
  await using teardown = new Teardown();
  for (const language of ['python', 'go', 'java'] as const) {
    for (const [omission, patches] of Object.entries(PLANTS[language])) {
      const apply = () => copyClient(language, teardown.directory(), patches);
      t.doesNotThrow(apply, `${language} without ${omission}`);
    }
  }
  t.throws(() => copyClient('go', teardown.directory(), [['go.mod', 'absent', '']]), /0 times/);
});
