/** The statements of which the cases consist, for the guide's account 7. */
import { type Connection, example } from './database.js';

export const READ = 'SELECT balance FROM accounts WHERE id = 7';
export const DEPOSIT = 'UPDATE accounts SET balance = balance + 10 WHERE id = 7';
export const RESET = 'TRUNCATE holdfast_marks; UPDATE accounts SET balance = 100';
export const MARKS = example('AS shared_mark');
export const TRIGGER = example('CREATE TRIGGER');
export const DROP_TRIGGER = 'DROP TRIGGER IF EXISTS accounts_guard_update';

const callOf =
  (procedure: string) =>
  (token: number | string, lock = "'accounts/7'") =>
    `CALL holdfast_${procedure}(${lock}, ${token})`;
export const writer = callOf('guard');
export const reader = callOf('guard_shared');
export const barrier = callOf('raise_mark');

export function commit(on: Connection, ...statements: string[]): Promise<string> {
  return on.run('BEGIN', ...statements, 'COMMIT');
}
