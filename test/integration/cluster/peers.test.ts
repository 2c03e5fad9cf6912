/** The other lock services of the comparison: driven, checked, ended. */
import t from 'tap';
import { ETCD_FLAGS, WORKER_MODULE } from '../../../loadtest/languages/programs.js';
import { LibraryLoad } from '../../../loadtest/library/library-load.js';
import { Meter } from '../../../loadtest/meters/meter.js';
import { Etcd } from '../../../loadtest/peers/etcd.js';
import type { Peer } from '../../../loadtest/peers/peer.js';
import { Redlock } from '../../../loadtest/peers/redlock.js';
import { ZooKeeper } from '../../../loadtest/peers/zookeeper.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { runGo } from '../../repo/go-module.js';
import { compiledFile, projectRoot } from '../../repo/paths.js';
import { run } from '../package/project.js';

const OPERATIONS = 60;

await t.test('etcd and its Go worker build, and the servers are current', async (t) => {
  await run(projectRoot, [process.execPath, compiledFile('loadtest/peers/build-etcd.ts')]);
  await t.resolves(runGo(WORKER_MODULE, 'vet', ...ETCD_FLAGS));
  t.match(new Etcd().version(), /^etcd 3\.7\./);
  t.match(new Redlock().version(), /^Valkey 9\./);
});

for (const peer of [new Etcd(), new ZooKeeper(), new Redlock()] satisfies Peer[]) {
  const isMissing = peer instanceof ZooKeeper && peer.version() === null;
  const skip = isMissing ? `${peer.name} is not installed here` : false;
  t.test(
    `${peer.name}: acquires and releases are answered, and all are good`,
    { skip },
    async (t) => {
      t.teardown(() => peer.stop());
      await peer.start();
      const enough = (meter: Meter): Promise<unknown> => {
        meter.isRecording = true;
        const isDone = (): boolean => meter.operations >= OPERATIONS || meter.errors > 0;
        return waitFor(`${OPERATIONS} operations`, isDone, 60_000);
      };
      // Puts come first, because they must leave every lock free.
      for (const [inflight, isPut] of [
        [3, true],
        [1, false],
        [7, false],
      ] as const) {
        const meter = new Meter();
        peer.drive(inflight, meter, isPut);
        await enough(meter);
        await peer.stopDriving();
        t.equal(meter.errors, 0, `${meter.operations} operations with ${inflight} in flight`);
      }
      if (peer instanceof ZooKeeper) return;
      const name = peer instanceof Etcd ? 'etcd3' : 'redlock';
      const load = new LibraryLoad({ name }, peer.endpoints, 7);
      await load.open();
      load.start();
      await enough(load.meter);
      await load.stop();
      await load.close();
      t.equal(load.meter.errors, 0, `through ${name}: ${load.meter.firstWrong}`);
    },
  );
}
