/**
 * Makes one snapshot with the pool of a node and says how it went: compactor.js DIRECTORY INDEX.
 * Started by failed-write.test.ts, under a disk that fails.
 */
import { defaultSettings } from '../../../src/schema/settings.js';
import { FailedWrite } from '../../../src/storage/failed-write.js';
import { WorkerPool } from '../../../src/workers/pool.js';
import { CLUSTER_ID } from '../../unit/storage/snapshots/snapshot-maker.js';

const [dataDirectory = '', index = '1'] = process.argv.slice(2);
const pool = new WorkerPool();
const settings = defaultSettings();
const task = { dataDirectory, baseIndex: 0, clusterId: CLUSTER_ID, settings, chunkBytes: 5_000 };
let said = '';
try {
  const { entries } = await pool.compact({ ...task, index: Number(index) });
  said = `made of ${entries} entries`;
} catch (error) {
  const kind = error instanceof FailedWrite ? 'failed write' : 'no snapshot';
  said = `${kind}: ${(error as Error).message}`;
}
process.stdout.write(`${said}\n`);
await pool.close();
