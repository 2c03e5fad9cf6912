/** The steps of docs/deploy/upgrade.sh that reach no machine, with a mock of the command. */
import t from 'tap';
import { REAL_DECISIONS, runScript, statusJson } from './script-shell.js';

const HOLDFAST = `${REAL_DECISIONS}
if [ "$1" = status ]; then cat status; else echo "report of $4"; fi`;

t.test('verify names the shard of each report', async (t) => {
  const shards = ['main', 's1'].map((shard) => statusJson({ shard }));
  const directory = t.testdir({ status: JSON.stringify({ shards }) });
  t.equal(
    runScript(directory, 'bash upgrade.sh verify', { holdfast: HOLDFAST }).stdout,
    'shard main\nreport of main\nshard s1\nreport of s1\n',
  );
});
