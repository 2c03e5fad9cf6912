/** Finds the shard that has the result of a request. A result stays there when its lock moves. */
import { Commands } from '../../schema/commands.js';
import { type Arguments, operationOf } from '../../wire/client/encode.js';
import { type LookupView, lookupViewOf } from '../lock-view.js';
import type { TimeLeft } from '../time/time-left.js';
import type { PlacedId } from './ids.js';
import { Route } from './route.js';
import type { Router } from './router.js';
import type { Shard } from './shard.js';

export interface SoughtRequest {
  readonly session: PlacedId | null;
  readonly id: string | number;
  readonly name: string | null;
}

export interface FoundRequest {
  readonly shard: Shard;
  readonly view: LookupView;
}

type Routing = Pick<Arguments<typeof Commands.Lookup>, 'lockName' | 'checkedEpoch'>;

export async function findRequest(
  router: Router,
  { session, id, name }: SoughtRequest,
  timeLeft: TimeLeft,
): Promise<FoundRequest> {
  const { mapCache } = router;
  const ask = async (shard: Shard, routing?: Routing): Promise<FoundRequest> => {
    const fields = { session: session?.bytes, request: id, ...routing };
    const reply = await shard.read(operationOf(Commands.Lookup, fields), timeLeft.ms);
    return { shard, view: lookupViewOf(reply.fields) };
  };
  if (session !== null) return ask(await router.ofId('session', session.shard, timeLeft));
  if (!mapCache.isSharded || router.isPinned) {
    const found = await ask(router.home);
    if (found.view.state !== 'unknown' || router.isPinned) return found;
    // Another process may have made the request in a shard that this client has not heard of.
    await router.refresh(timeLeft);
    if (!mapCache.isSharded) return found;
  }
  if (name !== null) {
    const route = new Route(router, name);
    return router.read(route, timeLeft, () =>
      ask(route.shard, { lockName: name, checkedEpoch: route.checkedEpoch }),
    );
  }
  await router.refresh(timeLeft);
  const answers = router.live.map((shard) => ask(shard));
  const known = answers.map((answer) =>
    answer.then((found) => (found.view.state === 'unknown' ? Promise.reject() : found)),
  );
  // One shard that knows the id is enough, but only all together can say that it is unknown.
  return Promise.any(known).catch(async () => (await Promise.all(answers))[0] as FoundRequest);
}
