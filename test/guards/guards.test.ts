/** The guards against their real stores. S3 has its own file, because Ceph is slow to set up. */
import t from 'tap';
import { KINDS } from './resource.js';
import { testStores } from './stores.js';

await testStores(
  t,
  KINDS.filter((kind) => kind !== 's3'),
);
