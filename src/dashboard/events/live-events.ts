/**
 * Follows every event of one shard, from now on, and resumes after a lost connection.
 *
 * It prefers a WebSocket, which does not count against the browser's six connections to a host.
 * When none opens, as behind nginx with its default settings, it tries server-sent events.
 */

import type { EventJson } from '../../views/json-types.js';
import { browser } from '../browser.js';
import { queryOf } from '../node.js';
import { tokenHeaders, tokenProtocols } from '../token.js';

const RETRY_MS = 1_000;
const SSE_MESSAGE = /event: ([^\n]*)\ndata: ([^\n]*)/;

export class LiveEvents {
  private readonly closing = new AbortController();
  private revision = 0;
  /** Events up to this cluster time happened before the stream opened. Null until it is known. */
  private openedAt: number | null = null;

  /** `shard` is '' without shards. With `mayFallBack` false, only a WebSocket is tried. */
  constructor(
    private readonly shard: string,
    private readonly mayFallBack: boolean,
    private readonly onEvent: (event: EventJson, wasMissed: boolean) => void,
    private readonly onLive: (isLive: boolean) => void,
  ) {
    void this.follow();
  }

  close(): void {
    this.closing.abort();
  }

  private async follow(): Promise<void> {
    const { signal } = this.closing;
    while (!signal.aborted) {
      const revision = this.revision > 0 ? this.revision + 1 : null;
      this.openedAt = revision === null ? -1 : null;
      const from = queryOf({ shard: this.shard, revision });
      const url = new URL(`v1/watch${from}`, browser.location.href).href;
      const hasOpened = await this.readSocket(url.replace(/^http/, 'ws'));
      // A failure shows as "not live", and the loop tries again.
      const fallsBack = this.mayFallBack && !hasOpened && !signal.aborted;
      if (fallsBack) await this.readStream(url).catch(() => undefined);
      if (!signal.aborted) this.onLive(false);
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }

  /** Resolves when the socket has closed, with whether it had opened. */
  private readSocket(url: string): Promise<boolean> {
    const { signal } = this.closing;
    const socket = new browser.WebSocket(url, tokenProtocols());
    const close = (): void => socket.close();
    signal.addEventListener('abort', close);
    let hasOpened = false;
    socket.onopen = () => {
      hasOpened = true;
      this.onLive(true);
    };
    socket.onmessage = ({ data: text }) => {
      const { event, data } = JSON.parse(text) as { event: string; data: EventJson };
      this.take(event, data);
    };
    return new Promise((resolve) => {
      socket.onclose = () => {
        signal.removeEventListener('abort', close);
        resolve(hasOpened);
      };
    });
  }

  private async readStream(url: string): Promise<void> {
    // Unlike an EventSource it accepts JSON too, so that a refusal keeps its status.
    const headers = { accept: 'text/event-stream, application/json', ...tokenHeaders() };
    const { ok, body } = await fetch(url, { headers, signal: this.closing.signal });
    if (!ok || body === null) return;
    this.onLive(true);
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      const blocks = (rest + part.value).split('\n\n');
      rest = blocks.pop() ?? '';
      for (const block of blocks) {
        const [, event, data] = SSE_MESSAGE.exec(block) ?? [];
        if (event !== undefined && data !== undefined) this.take(event, JSON.parse(data));
      }
    }
  }

  private take(event: string, data: EventJson): void {
    // An error means that the revision was compacted or the caller was refused, so the next watch
    // starts from now.
    this.revision = event === 'error' ? 0 : data.revision;
    if (event === 'error') return;
    // A stream begins with a progress message.
    this.openedAt ??= data.cluster_time;
    if (event !== 'progress') this.onEvent(data, data.cluster_time <= this.openedAt);
  }
}
