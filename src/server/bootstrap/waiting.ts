/**
 * What a node says while it has no cluster. `holdfast decide` reads these texts back, also from
 * nodes of the previous release, so their form is fixed.
 */
import type { ServeOptions } from '../serve-options.js';

const FOR_BOOTSTRAP = 'waiting for bootstrap:';
const TO_BE_ADDED = 'waiting to be added:';
const REQUEST = /holdfast member ((?:add|replace) \d+ --disk \w{32}(?: --\w+ [^\s"]+)+?) --reason/;

export const WAITING_FOR_BOOTSTRAP =
  `${FOR_BOOTSTRAP} for a new cluster, run \`holdfast init\` on one member, or start ` +
  'one with --bootstrap. After a loss of data, use `holdfast restore` instead';

/** True for the reason of a node that has no cluster, and has found no member with one. */
export function waitsForBootstrap(reason: string): boolean {
  return reason.startsWith(FOR_BOOTSTRAP);
}

/** @param words the arguments of `holdfast member` that admit this node */
export function joinRequest(words: readonly string[]): string {
  return `${TO_BE_ADDED} holdfast member ${words.join(' ')} --reason …`;
}

/** The words of the `joinRequest` in a line of a node's output. */
export function joinRequestIn(line: string): string[] | undefined {
  return REQUEST.exec(line)?.[1]?.split(' ');
}

/**
 * Returns a function that prints a join request at log levels that would hide it. The request has
 * the disk id, which `/readyz` does not show.
 */
export function joinNotice({ logLevel }: Pick<ServeOptions, 'logLevel'>): (text: string) => void {
  const isLogged = logLevel === 'debug' || logLevel === 'info';
  let last = '';
  return (text) => {
    if (isLogged || text === last || !text.startsWith(TO_BE_ADDED)) return;
    last = text;
    process.stderr.write(`holdfast: ${text}\n`);
  };
}
