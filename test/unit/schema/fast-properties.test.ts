/** The reused records have a slot for every field, and V8 must not turn them into dictionaries. */
import v8 from 'node:v8';
import t from 'tap';
import { Command } from '../../../src/core/locks/command.js';
import { Commands } from '../../../src/schema/commands.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { decodeOperation } from '../../../src/wire/client/operation.js';
import { decodeQuery, Query } from '../../../src/wire/client/query.js';
import { packOurs } from '../wire/oracle.js';

v8.setFlagsFromString('--allow-natives-syntax');
const isFast = new Function('it', 'return %HasFastProperties(it)') as (it: object) => boolean;

t.test('a command and a query have fast properties, also after they were filled', async (t) => {
  const keys = Array.from({ length: 2_000 }, (_, at) => [`key${at}`, at]);
  t.equal(isFast(Object.fromEntries(keys)), false, 'a dictionary would be noticed');
  const quota = { scope: 'lock', subject: 'a', rateMax: 2 ** 40, actor: 'ops', reason: 'test' };
  const logged = packOurs(operationOf(Commands.QuotaSet, quota, { request: 'r' }));
  const asked = packOurs(operationOf(Commands.Hello, { versionMax: 1, asNode: true }));
  // V8 settles the layout of a class only after its first instances.
  for (let instance = 0; instance < 10; instance += 1) {
    const [command, query] = [new Command(), new Query()];
    t.equal(decodeOperation(logged, 0, logged.length, command), 0);
    t.equal(decodeQuery(asked, 0, asked.length, query), 0);
    command.reset();
    t.strictSame([isFast(command), isFast(query)], [true, true]);
  }
});
