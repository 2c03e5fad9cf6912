/** Which ends of a node a chaos run takes for its own doing. */
import t from 'tap';
import { type Harm, NodeEnds } from '../../chaos/node-ends.js';
import { matchExactly } from '../../repo/match-exactly.js';

const EIO = 'holdfast: node 1 ends: Input/output error\n';
const ASSERTION = 'holdfast: a fault ends this node: AssertionError: two holders\n';

t.test('a node’s exit is a violation unless an injected fault explains it', async (t) => {
  let [output, end] = ['', ''];
  const ends = new NodeEnds({
    nodeIds: [1],
    runningIds: [],
    output: () => output,
    lastEnd: () => end,
  });
  const live = (harms: Harm[], words: string, how = 'SIGKILL'): string[] => {
    ends.onStart(1);
    for (const harm of harms) ends.onHarm(1, harm);
    output += words;
    end = how;
    ends.judge();
    ends.judge();
    return ends.problems.splice(0);
  };
  t.same(live(['failing', 'held'], EIO), [], 'late, behind the next fault');
  t.equal(live([], EIO).length, 1, 'the harm was done to the process before');
  t.same(live(['kill'], ''), [], 'the words were those of the process before');
  t.same(live(['held'], 'holdfast: node 1 ends: the log has not answered for 20000 ms\n'), []);
  t.same(live(['full'], 'holdfast: node 1 ends: free space on the disk of /data\n'), []);
  matchExactly(t, live(['failing', 'kill'], ASSERTION), [/node 1 .*SIGKILL.*two holders/s]);
  t.equal(live(['held'], '').length, 1, 'killed by somebody else');
  matchExactly(t, live(['kill'], '', 'SIGSEGV'), [/SIGSEGV/]);
});
