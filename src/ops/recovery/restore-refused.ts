/**
 * The error for a backup or restore that cannot proceed. Its message tells the operator what to do.
 */
export type RestoreRefusal =
  /** The target directory is not empty. */
  | 'FOLDER_NOT_EMPTY'
  | 'BACKUP_DAMAGED'
  /** Made by a newer release. */
  | 'BACKUP_NEWER'
  /** No node supplied a snapshot in time. */
  | 'NO_SNAPSHOT'
  /** A majority of the data directories survives, so no recovery is needed. */
  | 'MAJORITY_SURVIVES'
  /** The cluster that would be replaced still answers. */
  | 'OLD_CLUSTER_RUNS'
  /** This machine's disk cannot be written. */
  | 'SYSTEM'
  /** A data directory is damaged. */
  | 'FOLDER_DAMAGED';

export class RestoreRefused extends Error {
  override readonly name = 'RestoreRefused';

  constructor(
    readonly code: RestoreRefusal,
    message: string,
  ) {
    super(message);
  }
}
