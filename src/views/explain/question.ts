/**
 * The steps of an explanation that takes several queries. The caller sends each operation and
 * passes its reply back.
 */

import { ErrorCode } from '../../schema/errors.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { Json } from '../event-json.js';

/** A placeholder until a lock's name is known. The request and lease parts of a reply ignore it. */
export const UNNAMED_LOCK = '?';

/** One query. */
export interface ExplainStep {
  readonly operation: PackValue[];
  /** If true, the caller passes back null for a rejection instead of failing. */
  readonly mayBeRefused: boolean;
}

/** The refusals that such a step allows: its subject is gone, has moved, or may not be read. */
export function isUnavailable(code: number): boolean {
  return (
    code === ErrorCode.Compacted || code === ErrorCode.Forbidden || code === ErrorCode.WrongShard
  );
}

/** Yields queries, receives their replies and returns a result. */
export type Steps<Result> = Generator<ExplainStep, Result, Reply | null>;

/** Returns the explanation as JSON. */
export type ExplainSteps = Steps<Json>;

/** Sends a query that must succeed. */
export function* answered(operation: PackValue[]): Steps<Reply> {
  const reply = yield { operation, mayBeRefused: false };
  if (reply === null) throw new Error('explain: a step was refused');
  return reply;
}
