/**
 * Passes a hop's server-sent events on to the caller, in whole messages. While the caller does not
 * read, neither does the relay, so the shard pauses the watch.
 */
import type { Readable } from 'node:stream';
import { WATCH_PROGRESS_MS } from '../../limits.js';
import type { Json } from '../../views/event-json.js';
import type { EventSink } from '../http/streams/event-stream.js';

const MESSAGE = /^(?:id: (\d+)\n)?event: (\w+)\ndata: ([^\n]*)$/;
/** A WebSocket does not report when its backlog has drained. */
const BLOCKED_POLL_MS = 20;
/** A stream has a message at least every WATCH_PROGRESS_MS, so after this long it is broken. */
const SILENCE_MS = 3 * WATCH_PROGRESS_MS;

/**
 * `first` is the text that was read from `rest` already, and `rewrite` changes the JSON text of
 * each message. Destroy `rest` to end the relay.
 */
export function relay(
  first: string,
  rest: Readable,
  sink: EventSink,
  rewrite = (data: string): string => data,
): void {
  let unsent = '';
  let silence: NodeJS.Timeout | undefined;
  const resume = (): void => {
    clearTimeout(silence);
    if (!rest.destroyed) silence = setTimeout(() => rest.destroy(), SILENCE_MS);
    if (!sink.isBlocked) rest.resume();
    else if (!rest.destroyed) setTimeout(resume, BLOCKED_POLL_MS);
  };
  const onData = (chunk: string): void => {
    const blocks = (unsent + chunk).split('\n\n');
    unsent = blocks.pop() ?? '';
    try {
      for (const block of blocks) {
        const [, id, event, text = ''] = MESSAGE.exec(block) ?? [];
        if (event === undefined) continue;
        const data = JSON.parse(rewrite(text)) as Json;
        sink.send(event, Number(id ?? data['revision'] ?? 0), data);
      }
    } catch (error) {
      rest.destroy();
      sink.fail(error);
    }
    if (sink.isBlocked) rest.pause();
    resume();
  };
  rest.on('data', onData);
  onData(first);
  const end = (): void => {
    clearTimeout(silence);
    sink.end();
  };
  if (rest.closed) end();
  else rest.on('close', end);
}
