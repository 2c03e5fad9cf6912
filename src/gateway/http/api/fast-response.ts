/**
 * Writes the JSON text of a new grant or a release without building an object. Anything else is
 * left to responses.ts, whose results it must match.
 *
 * With JSON.stringify, an item in a batch of 32 takes 1.22 times the CPU time. A single request
 * takes only 1.03 times, so what a batch cannot carry does not belong here.
 */
import { decimalOf } from '../../../collections/decimal.js';
import { Commands } from '../../../schema/commands.js';
import { hexOf } from '../../../views/event-json.js';
import { countAt } from '../../../views/lock-json.js';
import type { Reply } from '../../../wire/client/reply-decoder.js';
import type { Asked } from './responses.js';
import type { Route } from './route.js';

/** Characters that JSON does not escape. A surrogate is left to JSON, since it may be alone. */
const UNESCAPED = /^[ !#-[\]-\ud7ff\ue000-\uffff]*$/;

/** The body for a successful reply, or null if it needs answerOf. */
export function fastResponse({ command }: Route, reply: Reply, asked: Asked): string | null {
  if (reply.isReplay) return null;
  if (command === Commands.Acquire) return grantText(reply, asked);
  // The lease id was validated as hexadecimal digits, so it needs no escaping.
  return command === Commands.Release ? releaseText(reply, asked.leaseId || asked.subject) : null;
}

function escaped(text: string): string {
  return UNESCAPED.test(text) ? text : JSON.stringify(text).slice(1, -1);
}

function leftMs(expiresAt: number, clusterTimeMs: number): number {
  return Math.max(0, expiresAt - Math.max(0, clusterTimeMs));
}

function grantText({ fields, clusterTimeMs }: Reply, asked: Asked): string | null {
  const { subject, key, more, sequenced } = asked;
  if (more === undefined || more['mode'] === 'semaphore') return null;
  if ((more['names'] as readonly string[]).length > 1) return null;
  const name = escaped(subject);
  const expiresAt = countAt(fields, 3);
  const token = countAt(fields, 1);
  const revision = countAt(fields, 2);
  const tokenText = decimalOf(token);
  const revisionText = revision === token ? tokenText : decimalOf(revision);
  const numbered = sequenced
    ? `,"sequence":${sequenced.sequence},"session_id":"${sequenced.session_id}"`
    : '';
  return (
    `{"name":"${name}","lease_id":"${hexOf(fields[0])}","fencing_token":${tokenText}` +
    `,"revision":${revisionText},"expires_at":${expiresAt},"ttl_ms":${countAt(fields, 4)}` +
    `,"hold_ms_max":${countAt(fields, 5)},"expires_in_ms":${leftMs(expiresAt, clusterTimeMs)}` +
    `,"fencing":"${fields[6] === 1 ? 'best-effort' : 'required'}","mode":"${more['mode']}` +
    `","names":["${name}"],"cluster_time":${clusterTimeMs}` +
    `,"replay":false,"request_id":"${escaped(key)}"${numbered},"held":true}`
  );
}

function releaseText({ fields, clusterTimeMs }: Reply, leaseId: string): string {
  return (
    `{"lease_id":"${leaseId}","released":true,"revision":${decimalOf(countAt(fields, 0))}` +
    `,"cluster_time":${clusterTimeMs},"replay":false}`
  );
}
