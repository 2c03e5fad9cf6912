/** The steps of docs/deploy/upgrade.sh that reach no machine, with a mock of the command. */
import { execFileSync } from 'node:child_process';
import t from 'tap';
import { projectFile } from '../../repo/paths.js';

const SCRIPT = `
  holdfast() { if [ "$1" = status ]; then echo "$STATUS"; else echo "report of $4"; fi; }
  export -f holdfast
  bash "$0" verify`;

t.test('verify names the shard of each report', async (t) => {
  const nodes = [{ reachable: true, members: [[1, '127.0.0.1:1']] }];
  const shards = ['main', 's1'].map((shard) => ({ shard, nodes }));
  const env = { ...process.env, STATUS: JSON.stringify({ shards }) };
  const words = ['-c', SCRIPT, projectFile('docs/deploy/upgrade.sh')];
  t.equal(
    execFileSync('bash', words, { env, encoding: 'utf8' }),
    'shard main\nreport of main\nshard s1\nreport of s1\n',
  );
});
