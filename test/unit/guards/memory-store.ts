/** An object store in memory, whose answers for one key a test can decide. */
import { createHash } from 'node:crypto';
import type {
  ObjectStore,
  PutOptions,
  StoredObject,
} from '../../../src/guards/object-store/object-store.js';

export const KEY = 'reports/today';

/** Tags are digests of the content alone, as in S3. */
export class MemoryStore implements ObjectStore {
  readonly objects = new Map<string, Uint8Array>();
  /** Called before a write of the head: 'lose' drops it, 'mute' does it and loses the answer. */
  onHead: () => 'answer' | 'mute' | 'lose' = () => 'answer';
  /** Called before each read of the head. */
  onLook: () => void = () => undefined;

  async get(key: string): Promise<StoredObject | null> {
    if (key === KEY) this.onLook();
    const body = this.objects.get(key);
    return body === undefined ? null : { body, etag: tagOf(body) };
  }

  async put(key: string, body: Uint8Array, { condition }: PutOptions): Promise<boolean> {
    const fate = key === KEY ? this.onHead() : 'answer';
    if (fate === 'lose') throw new Error('connection lost on the way there');
    const present = this.objects.get(key);
    const tag = present === undefined ? null : tagOf(present);
    const isDone = tag === condition;
    if (isDone) this.objects.set(key, body);
    if (fate === 'mute') throw new Error('connection lost on the way back');
    return isDone;
  }

  async delete(key: string): Promise<void> {
    this.objects.delete(key);
  }
}

function tagOf(body: Uint8Array): string {
  return createHash('md5').update(body).digest('hex');
}
