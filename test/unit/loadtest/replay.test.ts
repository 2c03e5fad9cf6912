/** The recordings that the replay benchmark measures with. */
import t from 'tap';
import { LoneNode, loadProduct } from '../../../native-bench/replay/lone-node.js';
import { record } from '../../../native-bench/replay/recording.js';
import { projectRoot } from '../../repo/paths.js';

for (const load of ['headline', 'contended'] as const) {
  t.test(`a leader and a follower reach the digest of the ${load} recording`, async (t) => {
    const product = await loadProduct(projectRoot);
    const { steps, featureLevel, digest, plainShare } = record(product, load, 60);
    const leader = new LoneNode(product, 'leader', featureLevel);
    const follower = new LoneNode(product, 'follower', featureLevel);
    for (const { frames, entries } of steps) {
      leader.lead(frames);
      follower.follow(entries);
    }
    for (const { replica } of [leader, follower]) t.equal(replica.status().digest, digest);
    t.equal(plainShare.toFixed(1), load === 'headline' ? '1.0' : '0.2');
  });
}
