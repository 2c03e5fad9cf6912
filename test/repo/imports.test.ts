/** The rules for imports hold in the product, and each of them refuses a planted violation. */

import t from 'tap';
import {
  brokenRules,
  gatewayLayers,
  reach,
  readImports,
  replicaLayers,
  sharedPackages,
} from './import-rules.js';
import { matchExactly } from './match-exactly.js';
import { projectRoot } from './paths.js';

const result = await readImports(projectRoot);

t.test('imports of the product go downhill, and a package has one importer', async (t) => {
  t.ok(result.modules.length > 0, 'there is something to check');
  t.strictSame(brokenRules(result), []);
  t.strictSame(sharedPackages(result.modules), []);
});

t.test('every part of src has its place in the table', async (t) => {
  const parts = result.modules
    .map(({ source }) => source)
    .filter((source) => source.startsWith('src/'))
    .map((source) => source.slice('src/'.length).replace(/(\.ts$|\/.*)/, ''));
  t.strictSame(
    [...new Set(parts)].filter((part) => !(part in reach)),
    [],
  );
});

t.test('the layers of the replica list exactly its parts', async (t) => {
  const parts = result.modules.flatMap(
    ({ source }) => /^src\/replica\/([^./]+)/.exec(source)?.[1] ?? [],
  );
  t.strictSame([...new Set(parts)].sort(), replicaLayers.flat().sort());
});

t.test('the layers of the gateway list exactly its parts', async (t) => {
  const parts = result.modules.flatMap(
    ({ source }) => /^src\/gateway\/((?:http\/)?[^./]+)/.exec(source)?.[1] ?? [],
  );
  t.strictSame([...new Set(parts)].sort(), gatewayLayers.flat().sort());
});

const planted = {
  'package.json': JSON.stringify({
    name: 'planted',
    type: 'module',
    dependencies: { msgpackr: '*' },
    devDependencies: { tap: '*' },
  }),
  node_modules: {
    msgpackr: { 'package.json': '{"name":"msgpackr","main":"index.js"}', 'index.js': '' },
    tap: { 'package.json': '{"name":"tap","main":"index.js"}', 'index.js': '' },
  },
  test: { 'helper.ts': 'export const helper = 1;' },
  src: {
    'limits.ts': "import '../test/helper.js'; import './collections/ring.js';",
    collections: { 'ring.ts': "export type Frame = import('../wire/frame.js').Frame;" },
    core: {
      raft: {
        'step.ts': "import '../locks/apply.js'; import 'node:assert';",
        'log.ts': 'export const log = 1;',
      },
      locks: { 'apply.ts': "import '../raft/log.js'; import 'msgpackr';" },
    },
    wire: {
      'frame.ts': "import 'node:net'; import 'msgpackr'; export type Frame = 1;",
      'a.ts': "import './b.js';",
      'b.ts': "import './a.js';",
    },
    replica: {
      'state.ts': 'export type State = 1;',
      quotas: { 'rate.ts': "import '../write/apply.js';" },
      write: { 'apply.ts': "import type { State } from '../state.js';" },
      'turn.ts':
        "import type { Tcp } from '../net/tcp.js'; import 'node:fs'; import 'node:buffer';",
    },
    net: {
      'tcp.ts': "import '../server/main.js'; import 'tap'; export type Tcp = 1;",
      'dial.ts': "import './tcp.js';",
    },
    client: {
      'client.ts': "import '../core/raft/log.js'; import 'msgpackr';",
      'socket.ts': "import '../net/tcp.js';",
      lease: { 'hold.ts': "import '../session/session.js';" },
      connection: { 'call.ts': "import '../failover/search.js';" },
      failover: { 'search.ts': "import '../calls/leader.js';" },
      calls: { 'leader.ts': 'export const leader = 1;' },
      session: { 'session.ts': 'export const session = 1;' },
    },
    server: { 'main.ts': "import './missing.js';" },
  },
};
t.test('a planted violation of each rule is found', async (t) => {
  const result = await readImports(t.testdir(planted));
  const lines = brokenRules(result);
  const wanted: [rule: string, from: string][] = [
    ['limits-imports-downhill', 'src/limits.ts'],
    ['collections-imports-downhill', 'src/collections/ring.ts'],
    ['raft-knows-no-locks', 'src/core/raft/step.ts'],
    ['locks-know-no-raft', 'src/core/locks/apply.ts'],
    ['no-node-modules', 'src/core/raft/step.ts'],
    ['no-node-modules', 'src/wire/frame.ts'],
    ['replica-has-no-devices', 'src/replica/turn.ts → fs'],
    ['replica-imports-downhill', 'src/replica/turn.ts'],
    ['replica-quotas-imports-downhill', 'src/replica/quotas/rate.ts'],
    ['replica-write-imports-downhill', 'src/replica/write/apply.ts'],
    ['net-imports-downhill', 'src/net/tcp.ts'],
    ['client-imports-downhill', 'src/client/client.ts'],
    ['client-imports-downhill', 'src/client/socket.ts'],
    ['leases-stand-alone', 'src/client/lease/hold.ts'],
    ['connections-know-no-failover', 'src/client/connection/call.ts'],
    ['failover-knows-no-retries', 'src/client/failover/search.ts'],
    ['dial-fits-the-client', 'src/net/dial.ts'],
    ['no-packages', 'src/core/locks/apply.ts'],
    ['no-development-packages', 'src/net/tcp.ts'],
    ['src-stands-alone', 'src/limits.ts'],
    ['resolvable', 'src/server/main.ts'],
    ['no-cycles', 'src/wire/a.ts'],
  ];
  for (const [rule, from] of wanted) {
    t.ok(
      lines.some((line) => line.startsWith(`${rule}: ${from}`)),
      `${rule} at ${from}`,
      { lines },
    );
  }
  t.notOk(
    lines.some((line) => line.includes('buffer')),
    'the buffer module is no device',
  );
  matchExactly(t, sharedPackages(result.modules), [
    'msgpackr is imported by src/client/client.ts, src/core/locks/apply.ts, src/wire/frame.ts',
  ]);
});
