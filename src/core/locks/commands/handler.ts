/** The signature of the rule of a logged command. */
import type { Command } from '../command.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';

/**
 * Changes `state` and fills `outcome`, which has been reset. A rejection is a code, not a throw.
 * A loop whose length depends on the state must be a job (jobs.ts).
 */
export type Handler = (state: MachineState, command: Command, outcome: Outcome) => void;
