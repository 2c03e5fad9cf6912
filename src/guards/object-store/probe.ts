/**
 * Asks an object store whether it enforces conditional writes, with a temporary object. Some stores
 * accept If-Match or If-None-Match and ignore it; on those a delayed write replaces a newer one.
 * The probe uses only `get` and `put`, so it works for any ObjectStore.
 */
import { newNonce, type ObjectKeys } from './object-keys.js';
import type { ObjectStore } from './object-store.js';
import { withRetries } from './retry.js';
import { isPermanent, ObjectStoreError } from './store-error.js';

export interface ProbeResult {
  /** False when the store could accept a stale write. */
  readonly isSafe: boolean;
  /** One sentence per weakness. */
  readonly weaknesses: readonly string[];
}

/** A store may occasionally refuse a correct condition (409). Only repeated refusal is reported. */
const REPLACE_TRIES = 3;
const HARM = 'so a stale write can replace a newer one';

const NEVER_REPLACES =
  'the store refuses If-Match with the current ETag, so no object can be replaced; try the ' +
  'other form of ETags (quotesEtags, or HOLDFAST_S3_UNQUOTED_ETAGS=1 for holdfast guard)';

/** A store is probed once, however many guards use it. */
const probes = new WeakMap<ObjectStore, Promise<ProbeResult>>();

/** Probes beside a guarded object, unless its store has been probed. A failure is not cached. */
export function probeOnce(keys: ObjectKeys): Promise<ProbeResult> {
  const { store } = keys;
  const known = probes.get(store);
  if (known !== undefined) {
    // The store may have refused another guard's probe because of that guard's key.
    return known.catch((error) => (isPermanent(error) ? probeOnce(keys) : Promise.reject(error)));
  }
  const probing = withRetries(async () => {
    const key = `${keys.key}.probe-${newNonce()}`;
    try {
      return await probeConditions(store, key);
    } finally {
      await keys.clean(key);
    }
  }).catch((error: unknown) => {
    probes.delete(store);
    throw error;
  });
  probes.set(store, probing);
  return probing;
}

/** The reason why every attempt at a head failed its condition. */
export async function whyRefused(store: ObjectStore): Promise<Error> {
  const probed = await probes.get(store)?.catch(() => undefined);
  const hint = probed?.weaknesses.includes(NEVER_REPLACES) ? `, or ${NEVER_REPLACES}` : '';
  return new Error(`other writers came first each time${hint}`);
}

/** @param key a new key. The caller deletes it afterwards. Rejects as the store does. */
async function probeConditions(store: ObjectStore, key: string): Promise<ProbeResult> {
  let puts = 0;
  let accepted = '';
  // Every body is different, since S3 derives the ETag from the content.
  const put = async (condition: string | null): Promise<boolean> => {
    puts += 1;
    const text = `holdfast probe ${puts}`;
    const isDone = await store.put(key, Buffer.from(text), { condition });
    if (isDone) accepted = text;
    return isDone;
  };
  const found = new Set<string>();
  const readTag = async (): Promise<string> => {
    const stored = await store.get(key);
    if (stored === null) throw new ObjectStoreError(0, `the store lost ${key}`);
    if (Buffer.from(stored.body).toString() !== accepted) {
      found.add(`the store does not return the last write that it accepted, ${HARM}`);
    }
    return stored.etag;
  };

  if (!(await put(null))) throw new ObjectStoreError(0, `the store refused to create ${key}`);
  if (await put(null)) found.add(`the store ignores If-None-Match on PUT, ${HARM}`);
  const etag = await readTag();
  let isReplaced = false;
  for (let tries = 0; tries < REPLACE_TRIES && !isReplaced; tries += 1) {
    isReplaced = await put(etag);
  }
  // The ETag is now out of date, so this PUT must fail.
  if (isReplaced && (await put(etag))) found.add(`the store ignores If-Match on PUT, ${HARM}`);
  await readTag();
  const isSafe = found.size === 0;
  return { isSafe, weaknesses: isReplaced ? [...found] : [...found, NEVER_REPLACES] };
}
