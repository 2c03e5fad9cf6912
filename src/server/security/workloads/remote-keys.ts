/**
 * The keys at one URL. They are fetched in the background and kept in a file, so that tokens are
 * accepted while the provider is down, also after a restart. Only a key set replaces them.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { isLoopback } from '../../../net/dial.js';
import { keySetText, type PublicKey, readKeySet } from '../../../net/key-set.js';
import { download } from './download.js';
import { hostOf } from './proxy.js';

const FETCH_MS_MAX = 5_000;
const REFRESH_MS = 300_000;
const RETRY_MS = 10_000;
/** Callers can ask for a fetch by naming an unknown key, but not more often than this. */
const FETCH_GAP_MS = 1_000;

/** The end of a sentence; '' if a node may fetch this URL. */
export function urlFault(text: string): string {
  if (!URL.canParse(text)) return 'is not a URL';
  const url = new URL(text);
  const { protocol, username, password } = url;
  if (username !== '' || password !== '') return 'must not contain a user name or a password';
  const isLocal = protocol === 'http:' && isLoopback(hostOf(url));
  return protocol === 'https:' || isLocal ? '' : 'must begin with https://, except on loopback';
}

/** A provider withdraws all its keys by publishing a set without them. */
async function fetchKeys(url: string, signal: AbortSignal): Promise<PublicKey[]> {
  const keys = readKeySet(await download(url, signal), true);
  if (typeof keys === 'string') throw new Error(`the answer ${keys}`);
  return keys;
}

function storedKeys(file: string): PublicKey[] {
  try {
    const keys = readKeySet(fs.readFileSync(file, 'utf8'));
    return typeof keys === 'string' ? [] : keys;
  } catch {
    return [];
  }
}

export class RemoteKeys {
  keys: readonly PublicKey[];
  /** Why the last fetch failed; '' if it did not. */
  fault = '';
  /** True if the last good answer had no usable key. */
  isWithdrawn = false;
  /** The wall clock at which the provider last confirmed `keys`. The file's time keeps it. */
  confirmedAtMs: number;
  private stored: string;
  private startedAtMs = Number.NEGATIVE_INFINITY;
  private fetching: Promise<void> | null = null;
  private request: AbortController | null = null;
  private isClosed = false;

  constructor(
    private readonly url: string,
    private readonly file: string,
    private readonly onChange: () => void,
    private readonly unixMs: () => number,
  ) {
    this.keys = storedKeys(file);
    this.stored = keySetText(this.keys);
    this.confirmedAtMs = this.keys.length === 0 ? unixMs() : fs.statSync(file).mtimeMs;
  }

  refreshIfDue(): void {
    const ageMs = performance.now() - this.startedAtMs;
    if (ageMs >= (this.fault === '' && !this.isWithdrawn ? REFRESH_MS : RETRY_MS))
      void this.refresh();
  }

  /** Resolves after the running fetch or the next one, whether or not it succeeds. */
  refresh(): Promise<void> {
    this.fetching ??= this.fetch().finally(() => {
      this.fetching = null;
    });
    return this.fetching;
  }

  close(): void {
    this.isClosed = true;
    this.request?.abort();
  }

  private async fetch(): Promise<void> {
    await delay(Math.max(0, this.startedAtMs + FETCH_GAP_MS - performance.now()));
    if (this.isClosed) return;
    this.startedAtMs = performance.now();
    const request = new AbortController();
    this.request = request;
    const timer = setTimeout(() => request.abort(new Error('no answer in time')), FETCH_MS_MAX);
    try {
      const before = keySetText(this.keys);
      this.keys = await fetchKeys(this.url, request.signal);
      this.confirmedAtMs = this.unixMs();
      this.isWithdrawn = this.keys.length === 0;
      if (keySetText(this.keys) !== before) this.onChange();
      await this.store(keySetText(this.keys));
      // utimes may fail: there may be no file, and an old time only makes the keys look older.
      const time = new Date(this.confirmedAtMs);
      await fs.promises.utimes(this.file, time, time).catch(() => undefined);
      this.fault = '';
    } catch (error) {
      this.fault = (error as Error).message;
    } finally {
      clearTimeout(timer);
      request.abort();
    }
  }

  private async store(text: string): Promise<void> {
    if (text === this.stored || this.isClosed) return;
    const draft = `${this.file}.new`;
    await fs.promises.mkdir(path.dirname(draft), { recursive: true });
    await fs.promises.writeFile(draft, text, { flush: true });
    await fs.promises.rename(draft, this.file);
    this.stored = text;
  }
}
