/** Sends a session's acknowledgements when its acquires do not get them through (sequences.ts). */

import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import { ACKNOWLEDGE_PAUSE_MS } from '../bounds.js';
import type { Binding, CallListener } from '../connection/call.js';
import type { Hold } from '../lease/hold.js';
import type { ShardServices } from '../shard-services.js';
import type { Sequences } from './sequences.js';

interface Session extends Binding {
  readonly sequences: Sequences;
  readonly hold: Hold;
  readonly shard: ShardServices;
  readonly idBytes: Uint8Array;
  onWindowChanged(): void;
}

export class Acknowledger implements CallListener {
  readonly #session: Session;
  /** True while its one request is under way, and during the pause after a failure. */
  #isBusy = false;

  constructor(session: Session) {
    this.#session = session;
  }

  /** Sends `acknowledge` if the cluster keeps more than `keptMax` results that nobody needs. */
  send(keptMax: number): void {
    const binding = this.#session;
    const { sequences, hold, shard, idBytes } = binding;
    if (this.#isBusy || hold.hasEnded || sequences.unacknowledged <= keptMax) return;
    this.#isBusy = true;
    shard.leader.call({
      operation: operationOf(Commands.Acknowledge, {}, { session: idBytes }),
      deadlineMs: REQUEST_DEADLINE_DEFAULT_MS,
      isLogged: true,
      isOwnWork: true,
      binding,
      sequences,
      listener: this,
    });
  }

  onResult(): void {
    this.#isBusy = false;
    this.#session.onWindowChanged();
  }

  onFailure(): void {
    const { hold, shard } = this.#session;
    if (!hold.hasEnded) shard.context.after(ACKNOWLEDGE_PAUSE_MS, () => this.onResult());
  }
}
