/**
 * Keeps other users of the machine out of a data directory that an operator has created. Existing
 * permissions are never changed, and the group keeps what the umask gives it.
 */
import { statSync } from 'node:fs';
import path from 'node:path';

const OTHERS = 0o007;
const OTHERS_ENTER = 0o001;
const SECRET_PARTS = ['log', 'snapshots', 'history'];

/** From now on, other users get no access to what this process creates. */
export function hideNewFiles(): void {
  process.umask(process.umask(0o077) | OTHERS);
}

/** A sentence for the operator; '' if other users cannot reach the data. */
export function permissionWarning(dataDirectory: string): string {
  const isOpen = (part: string): boolean => {
    const stats = statSync(path.join(dataDirectory, part), { throwIfNoEntry: false });
    return ((stats?.mode ?? 0) & OTHERS_ENTER) !== 0;
  };
  if (!isOpen('.') || !SECRET_PARTS.some(isOpen)) return '';
  return 'other users can enter the data directory, which holds session secrets; chmod o= it';
}
