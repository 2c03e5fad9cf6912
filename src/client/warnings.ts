/** The client has no logger, so its warnings are those of the process. */

export type Warn = (message: string, code: 'HOLDFAST_OUTAGE' | 'HOLDFAST_CREDENTIALS') => void;

let sink: Warn = (message, code) => process.emitWarning(message, { type: 'HoldfastWarning', code });

export const warnProcess: Warn = (message, code) => sink(message, code);

/** For a command, which prints the warnings of its clients in its own format. */
export function redirectWarnings(to: Warn): void {
  sink = to;
}
