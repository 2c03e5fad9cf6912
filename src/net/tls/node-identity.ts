/**
 * A node certificate names its node in a subject alternative name: `URI:urn:holdfast:node:ID`.
 * Under a CA with name constraints a URI needs a host, so `holdfast://node/ID` and
 * `holdfast://HOST/node/ID` mean the same.
 */
import { NODE_ID_MAX } from '../../limits.js';

const NODE_NAME = /^URI:(?:urn:holdfast:node:|holdfast:\/\/(?:[\w.-]+\/)?node\/)([1-9]\d{0,4})$/;

export function nodeUri(nodeId: number): string {
  return `urn:holdfast:node:${nodeId}`;
}

/** @param altNames as Node prints them. It escapes commas within a name, so splitting is safe. */
export function nodeIdsIn(altNames: string | undefined): number[] {
  const ids = (altNames ?? '').split(', ').flatMap((name) => NODE_NAME.exec(name)?.[1] ?? []);
  return [...new Set(ids.map(Number))];
}

/** The node that a certificate names; 0 if it names none, or several. */
export function nodeIdIn(altNames: string | undefined): number {
  const [nodeId = 0, ...others] = nodeIdsIn(altNames);
  return others.length === 0 && nodeId <= NODE_ID_MAX ? nodeId : 0;
}
