/** A node certificate names its node in a subject alternative name: `URI:urn:holdfast:node:ID`. */
import { NODE_ID_MAX } from '../../limits.js';

const NODE_NAME = /^URI:urn:holdfast:node:([1-9]\d{0,4})$/;

export function nodeUri(nodeId: number): string {
  return `urn:holdfast:node:${nodeId}`;
}

/**
 * The node that a certificate names; 0 if it names none, or several.
 *
 * @param altNames as Node prints them. It escapes commas within a name, so splitting is safe.
 */
export function nodeIdIn(altNames: string | undefined): number {
  const ids = (altNames ?? '').split(', ').flatMap((name) => NODE_NAME.exec(name)?.[1] ?? []);
  const nodeId = ids.length === 1 ? Number(ids[0]) : 0;
  return nodeId <= NODE_ID_MAX ? nodeId : 0;
}
