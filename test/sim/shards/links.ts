/** The simulated links on which a leader asks the nodes of other shards. */
import type { ShardLinkPort, ShardReply } from '../../../src/replica/ports.js';
import type { ReadContext } from '../../../src/replica/read/context.js';
import { answerOf } from '../../../src/replica/sync/sync-answers.js';
import { encodeMessage } from '../../../src/replica/sync/sync-messages.js';
import { SHARD_LINK_ANSWER_MS } from '../../../src/server/limits.js';
import { splitAddress } from '../../../src/wire/client/transport.js';
import type { SimNode } from '../sim-cluster.js';
import type { ShardsScene } from './scene.js';
import type { Site } from './site.js';

export function linksOf(scene: ShardsScene, from: Site, asker: SimNode): ShardLinkPort {
  const { world, conditions } = scene;
  const { life } = asker;
  return {
    ask(address, request, then) {
      const { host, port } = splitAddress(address);
      const to = scene.sites.findLast((site) => site.host === host) as Site;
      const isCut = (): boolean =>
        to !== from && [from, to].some((site) => site.isolatedUntilUs > world.nowUs);
      const delayUs = (): number => world.between(...conditions.delayUs);
      let isOver = false;
      const finish = (reply: ShardReply): void => {
        if (isOver || asker.life !== life) return;
        isOver = true;
        from.cluster.whenAwake(asker, () => then(reply));
      };
      const serve = (node: SimNode): void => {
        const answer = answerOf(node.parts as unknown as ReadContext, request);
        const reply =
          typeof answer === 'number' ? { code: answer, message: 'refused' } : encodeMessage(answer);
        if (world.chance(conditions.lostAnswerShare)) return;
        world.after(delayUs(), () => isCut() || finish(reply));
      };
      world.after(SHARD_LINK_ANSWER_MS * 1_000, () => finish({ code: null, message: 'no answer' }));
      world.after(delayUs(), () => {
        const node = to.cluster.node(port);
        if (isCut()) return;
        if (node.replica === null) finish({ code: null, message: 'connection refused' });
        else to.cluster.whenAwake(node, () => serve(node));
      });
    },
  };
}
