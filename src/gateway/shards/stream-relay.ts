/**
 * Passes a hop's server-sent events on to the caller, in whole messages. While the caller does not
 * read, neither does the relay, so the shard pauses the watch.
 */
import type { Readable } from 'node:stream';
import type { Json } from '../../views/event-json.js';
import type { EventSink } from '../http/event-stream.js';

const MESSAGE = /^(?:id: (\d+)\n)?event: (\w+)\ndata: ([^\n]*)$/;
/** A WebSocket does not report when its backlog has drained. */
const BLOCKED_POLL_MS = 20;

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
  const resume = (): void => {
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
  if (rest.closed) sink.end();
  else rest.on('close', () => sink.end());
}
