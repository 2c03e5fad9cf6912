/** Reads the items of a batch, each of which is an acquire or a release. */
import { REQUEST_DEADLINE_MAX_MS } from '../../../limits.js';
import type { Json } from '../../../views/event-json.js';
import { BadParameter, readBody, readId, type Values } from './requests.js';
import { optionalParameter, type Parameter, pathParameter, type Route } from './route.js';
import { ROUTES } from './routes.js';

/** What an item can ask for. Its member in the item is named after the route's id. */
export interface ItemKind {
  readonly route: Route;
  /** The parameter that the route has in its path. */
  readonly subjectName: string;
  /** The route's parameters, with that of its path. */
  readonly parameters: readonly Parameter[];
  /** The same with ids as text, because the router accepts an id that ends in a shard's number. */
  readonly withTextIds: readonly Parameter[];
}

function kindOf(id: string, type: Parameter['type'], meaning: string): ItemKind {
  const route = ROUTES.find((each) => each.id === id) as Route;
  const subjectName = pathParameter(route.path);
  const subject = { name: subjectName, type, isNeeded: true, meaning };
  const parameters = [subject, ...route.body, ...route.query];
  const withTextIds = parameters.map((each) =>
    each.type === 'id' ? { ...each, type: 'text' as const } : each,
  );
  return { route, subjectName, parameters, withTextIds };
}

export const ACQUIRE = kindOf('acquire', 'text', 'the name of the lock');
export const RELEASE = kindOf('release', 'text', 'the lease');
export const ITEM_KINDS: readonly ItemKind[] = [ACQUIRE, RELEASE];

/** These stand for the headers that the request would have alone. */
export const ITEM_HEADERS: readonly Parameter[] = [
  optionalParameter('session_secret', 'id', 'replaces the header Holdfast-Session-Secret'),
  optionalParameter('deadline_ms', 'count', 'replaces the header Holdfast-Deadline-Ms'),
];
const MEMBERS: readonly string[] = [
  ...ITEM_KINDS.map(({ route }) => route.id),
  ...ITEM_HEADERS.map(({ name }) => name),
];

/** A valid item. */
export class BatchItem {
  constructor(
    readonly kind: ItemKind,
    /** The lock name or the lease id. */
    readonly subject: string,
    /** All parameters, as they were given and as they were read. A session id is still text. */
    readonly members: Json,
    readonly values: Values,
    /** The values of the two headers; '' for those of the batch. */
    readonly secret: string,
    readonly deadline: string,
  ) {}
}

function isObject(value: unknown): value is Json {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Returns null unless the item has exactly one of the members `acquire` and `release`. */
export function itemKindOf(item: unknown): ItemKind | null {
  if (!isObject(item)) return null;
  const isAcquire = (item['acquire'] ?? null) !== null;
  if (isAcquire === ((item['release'] ?? null) !== null)) return null;
  return isAcquire ? ACQUIRE : RELEASE;
}

function faultOf(item: Json): BadParameter | null {
  for (const name in item) {
    if (MEMBERS.includes(name)) continue;
    return new BadParameter(name, `is not known here; known: ${MEMBERS.join(', ')}`);
  }
  const secret = item['session_secret'] ?? null;
  if (secret !== null && (typeof secret !== 'string' || secret === '')) {
    return new BadParameter('session_secret', 'give the secret as a string, or leave it out');
  }
  const deadlineMs = (item['deadline_ms'] ?? 1) as number;
  if (Number.isInteger(deadlineMs) && deadlineMs >= 1 && deadlineMs <= REQUEST_DEADLINE_MAX_MS) {
    return null;
  }
  return new BadParameter('deadline_ms', `give a whole number, 1 to ${REQUEST_DEADLINE_MAX_MS}`);
}

/** `kind` is what itemKindOf has returned for `given`. */
export function readItem(given: unknown, kind: ItemKind | null): BatchItem | BadParameter {
  if (kind === null) {
    return new BadParameter('requests', 'an item is an object with either acquire or release');
  }
  const item = given as Json;
  const { route, subjectName, withTextIds } = kind;
  const members: unknown = item[route.id];
  if (!isObject(members)) return new BadParameter(route.id, `give an object with ${subjectName}`);
  const values = faultOf(item) ?? readBody(members, withTextIds);
  if (values instanceof BadParameter) return values;
  const subject = values.get(subjectName) as string;
  if (subject === '') return new BadParameter(subjectName, 'is empty');
  // The response is sent when all items have theirs, so one that blocks would hold up the others.
  if (Number(values.get('wait_ms') ?? 0) > 0 && values.get('answer_queued') !== true) {
    const message = 'a wait in a batch needs answer_queued: true and a session_id';
    return new BadParameter('answer_queued', message);
  }
  const deadline = `${item['deadline_ms'] ?? ''}`;
  const secret = String(item['session_secret'] ?? '');
  return new BatchItem(kind, subject, members, values, secret, deadline);
}

/** The parameters of an item that does not go through the router. */
export function localValuesOf({ values }: BatchItem): Values | BadParameter {
  const text = values.get('session_id');
  if (typeof text !== 'string') return values;
  const id = readId('session_id', text);
  return id instanceof BadParameter ? id : values.set('session_id', id);
}
