/** The object guard against Ceph's S3 gateway. */
import t from 'tap';
import { objectReaderCases } from './object-readers.js';
import { storeAt } from './resources/s3-resource.js';
import { testStores } from './stores.js';

const [resource] = await testStores(t, ['s3']);

t.test('readers', (t) => objectReaderCases(t, storeAt(resource!.place)));
