import t from 'tap';
import { readNewCluster } from '../../../src/cli/new-cluster-options.js';
import type { CommandInput } from '../../../src/ops/terminal/command.js';
import { parseServeOptions } from './serve-arguments.js';

t.test('restore reads member lists as serve does', async (t) => {
  for (const lists of [
    { peers: 'db-1,db-2,db-3' },
    { peers: '1=db-1,2=db-2:9000' },
    { peers: '1=db-1,2=db-2', clients: '1=a,2=b:1' },
  ]) {
    const flags: Record<string, string | undefined> = { to: 'new', ...lists };
    const input = { text: (name: string) => flags[name], flag: (_name: string) => false };
    const { members } = await readNewCluster(input as CommandInput);
    t.same(members, parseServeOptions({ data: 'new', nodeId: '1', ...lists }).members);
  }
});
