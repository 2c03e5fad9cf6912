/** The query parameters that choose a shard. They are removed before a route reads its own. */
import { optionalParameter, type Parameter, type Route } from './route.js';

const SHARD = optionalParameter('shard', 'text', 'with shards: the one that must answer');
const NAME = optionalParameter('name', 'text', 'with shards: a lock, whose shard must answer');
const CHECKED = optionalParameter('checked_epoch', 'count', 'that of the 421 which led here');
const TAKES_NAME = ['session-open', 'lookup', 'cancel', 'explain-request'];

export function takesShard({ path }: Route): boolean {
  return path.startsWith('/v1/');
}

export function takesName({ id }: Route): boolean {
  return TAKES_NAME.includes(id);
}

export function takesEpoch({ id, command }: Route): boolean {
  if (id === 'explain-request') return true;
  return command?.fields.some(({ name }) => name === CHECKED.name) === true;
}

export function shardParametersOf(route: Route): Parameter[] {
  return [
    takesShard(route) && SHARD,
    takesName(route) && NAME,
    takesEpoch(route) && CHECKED,
  ].filter((parameter) => parameter !== false);
}
