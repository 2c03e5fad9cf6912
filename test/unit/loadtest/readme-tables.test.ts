/** The README's figures come from the newest kept runs. */
import t from 'tap';
import { loadSummary } from '../../../loadtest/readme-tables.js';
import { keptOf } from './kept-runs.js';

t.test('a load shows its newest run, and says if it had I/O threads', async (t) => {
  const plain = keptOf('--profile fleet', [{ ops_per_second: 1_111 }]);
  const round = { ops_per_second: 2_222, io_threads: 4 };
  const threaded = keptOf('--profile fleet --io-threads 4', [round]);
  t.match(loadSummary([plain, threaded]), 'in one process, 4 I/O threads | 2,222 |');
  t.match(loadSummary([threaded, plain]), 'in one process | 1,111 |');
  t.match(loadSummary([]), 'in one process | not measured |');
});

t.test('a load names its commit, and says if HTTP did not outlast its results', async (t) => {
  const summary = (isKept: boolean | null): string => {
    const verified = [{ name: 'retention', isKept, detail: '' }];
    return loadSummary([keptOf('--profile http', [{ verified, commit: 'abc' }])]);
  };
  t.match(summary(true), 'to the leader | 4 | 2 | `abc` |');
  t.match(summary(null), 'to the leader (short run');
});
