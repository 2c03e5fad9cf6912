/**
 * Runs `holdfast lock`. It starts once for each job, so the build bundles all that it imports
 * (src/tools/bundle.mjs). Its process must load no module beside that bundle.
 */
import { start } from './start.js';

await start(process.argv.slice(2), async () => [(await import('./commands/lock.js')).lockCommand]);
