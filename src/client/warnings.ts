/** The client has no logger, so its warnings are those of the process. */

type WarningCode = 'HOLDFAST_OUTAGE' | 'HOLDFAST_CREDENTIALS' | 'HOLDFAST_KEPT_LOCK';

export type Warn = (message: string, code: WarningCode) => void;

let sink: Warn = (message, code) => process.emitWarning(message, { type: 'HoldfastWarning', code });

export const warnProcess: Warn = (message, code) => sink(message, code);

/** For a command, which prints the warnings of its clients in its own format. */
export function redirectWarnings(to: Warn): void {
  sink = to;
}
