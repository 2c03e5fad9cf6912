import { runOnUws } from './on-uws.js';

await runOnUws(() => import('../../cluster/http.test.js'));
