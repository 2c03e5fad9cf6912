import { runOnUws } from './on-uws.js';

await runOnUws(() => import('../../cluster/stalled-watchers.test.js'));
