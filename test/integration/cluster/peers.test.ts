/** The other lock services of the comparison, where they are installed: driven, checked, ended. */
import t from 'tap';
import { LibraryLoad } from '../../../loadtest/library/library-load.js';
import { Meter } from '../../../loadtest/meters/meter.js';
import { Etcd } from '../../../loadtest/peers/etcd.js';
import type { Peer } from '../../../loadtest/peers/peer.js';
import { Redlock } from '../../../loadtest/peers/redlock.js';
import { ZooKeeper } from '../../../loadtest/peers/zookeeper.js';
import { waitFor } from '../../cluster/harness/wait-for.js';

const OPERATIONS = 60;

for (const peer of [new Etcd(), new ZooKeeper(), new Redlock()] satisfies Peer[]) {
  // Redis is required by the other integration tests; etcd and ZooKeeper are optional.
  const isMissing = !(peer instanceof Redlock) && peer.version() === null;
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
