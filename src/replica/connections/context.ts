/** The fields of a replica's state that replies use. */

import type { FrameReader } from '../../wire/client/frame.js';
import type { BaseContext } from '../base/context.js';
import type { Connection } from './connection.js';

export interface ReplyContext extends BaseContext {
  readonly dirty: Connection[];
  readonly frame: FrameReader;
  readonly meters: { onRefused(code: number): void };
}
