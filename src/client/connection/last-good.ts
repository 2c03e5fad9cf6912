/**
 * Asks the program's function for a credential. While that hangs or fails, its last good result
 * stands in, because renewals wait for the connection that needs the credential.
 */
import { CREDENTIAL_PATIENCE_MS } from '../bounds.js';
import { warnProcess } from '../warnings.js';

export interface Credential<Value> {
  readonly value: Value;
  readonly isStandIn: boolean;
}

export class LastGood<Value> {
  /** From a refused hello until an accepted one, connections wait for the function. */
  isRefused = false;
  #last: Value | undefined;
  #reads = 0;
  /** The number of the newest read that has succeeded. #answered <= #reads. */
  #answered = 0;
  #isOverdue = false;
  #hasWarned = false;

  /** @param source rejects with an error whose message may be shown */
  constructor(private readonly source: () => Promise<Value>) {}

  /** Waits for as long as the function takes. */
  async read(): Promise<Value> {
    this.#reads += 1;
    const number = this.#reads;
    const value = await this.source();
    if (number > this.#answered) {
      this.#answered = number;
      this.#last = value;
    }
    this.#isOverdue = false;
    this.#hasWarned = false;
    return value;
  }

  /** Without an earlier result, it waits and rejects as read() does. */
  promptly(): Promise<Credential<Value>> {
    const fresh = this.read().then((value) => ({ value, isStandIn: false }));
    const last = this.#last;
    if (last === undefined || this.isRefused) return fresh;
    return new Promise((resolve) => {
      const standIn = (): void => resolve({ value: this.#last ?? last, isStandIn: true });
      const onOverdue = (): void => {
        this.#isOverdue = true;
        standIn();
      };
      const onFailed = ({ message }: Error): void => {
        if (!this.#hasWarned)
          warnProcess(`${message}; using its last result`, 'HOLDFAST_CREDENTIALS');
        this.#hasWarned = true;
        standIn();
      };
      const timer = setTimeout(onOverdue, this.#isOverdue ? 0 : CREDENTIAL_PATIENCE_MS);
      void fresh.then(resolve, onFailed).finally(() => clearTimeout(timer));
    });
  }
}
