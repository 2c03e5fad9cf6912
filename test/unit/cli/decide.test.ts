/** `holdfast decide` says yes only on evidence. The inputs are as 0.6.0 prints them. */
import { spawnSync } from 'node:child_process';
import t from 'tap';
import { joinRequest, joinRequestIn } from '../../../src/server/bootstrap/waiting.js';
import { compiledFile } from '../../repo/paths.js';
import { statusJson } from '../ops/script-shell.js';

/** The exit code, and what was printed. */
function decide(words: string, given: unknown): string {
  const input = typeof given === 'string' ? given : JSON.stringify(given);
  const all = [compiledFile('src/cli/main.ts'), 'decide', ...words.split(' ')];
  const { status, stdout } = spawnSync(process.execPath, all, { input, encoding: 'utf8' });
  return `${status} ${stdout}`.trim();
}

t.test('a node may stop only if the status names a majority without it', async (t) => {
  t.equal(decide('stop 3 2', statusJson({ quorums: [[1, 3]] })), '0 2');
  t.equal(decide('stop 3 --stopping 1', statusJson()), '1');
  t.equal(decide('stop 3', statusJson({ quorums: [[1]] })), '1', 'that is no majority');
  t.equal(decide('stop 3', statusJson({ leader: 0 })), '1');
  t.equal(decide('stop 3', statusJson({ disagreeing: [1, 2] })), '1');
  t.equal(decide('stop 3', { shards: [statusJson(), statusJson()] }), '64', 'ids differ by shard');
  const cut = JSON.stringify(statusJson()).slice(0, -9);
  for (const input of ['', cut, 'null', { error: { code: 'UNAUTHENTICATED' } }]) {
    t.equal(decide('stop 3', input), '64');
  }
});

t.test('a node has left only if its shard answers, and no node lists it', async (t) => {
  const view = (...ids: number[]) => {
    return { reachable: true, counters: {}, members: ids.map((id) => [id, 'a:1']) };
  };
  const status = statusJson({ nodes: [view(1, 2), view(1, 2, 3)] });
  t.equal(decide('left main 4', status), '0');
  t.equal(decide('left main 3', status), '1');
  t.equal(decide('left s1 4', status), '1');
  const ofOne = statusJson({ nodes: [{ ...view(1), counters: { shard_attached: 1 } }] });
  t.equal(decide('left main 4', ofOne), '64', 'the status of one shard does not say which');
  t.equal(decide('left main 4', { shards: [status, { shard: 's1', error: {} }] }), '64');
});

t.test('a volume is unused only if its node waits for init', async (t) => {
  const reason = 'waiting for bootstrap: for a new cluster, run `holdfast init` on one member';
  t.equal(decide('unused', { ready: false, reason }), '0');
  const busy = { ready: false, reason: 'bootstrap waits for every member; not reached yet: 2' };
  t.equal(decide('unused', busy), '1');
});

t.test('a request to join is read back whole, and only from its own line', async (t) => {
  const flags = `add 4 --disk ${'0f'.repeat(16)} --peer [fd00::4]:7601 --client a.b:7401 --zone z`;
  const line = JSON.stringify({ msg: `waiting to be added: holdfast member ${flags} --reason …` });
  t.equal(decide('join', `${line}\r\n{"msg":"later"}\n`), `0 ${flags}`);
  t.strictSame(joinRequestIn(joinRequest(flags.split(' '))), flags.split(' '));
  t.equal(joinRequestIn(line.slice(0, -20)), undefined);
});
