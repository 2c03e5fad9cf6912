/** Spreads the end of many sockets over turns of the event loop, so that consensus can go on. */
const CLOSES_PER_TURN = 32;

const queue: (() => void)[] = [];

function drain(): void {
  const closes = queue.splice(0, CLOSES_PER_TURN);
  if (queue.length > 0) setImmediate(drain);
  for (const close of closes) close();
}

/** Runs `close` in a later turn, after those that were given before it. */
export function closeSoon(close: () => void): void {
  if (queue.push(close) === 1) setImmediate(drain);
}
