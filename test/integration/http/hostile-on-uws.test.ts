import { runOnUws } from './on-uws.js';

await runOnUws(() => import('../../cluster/hostile-http.test.js'));
