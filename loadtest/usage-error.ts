/** The error and exit codes for a benchmark that cannot run as asked. */

/** Invalid flags (EX_USAGE in sysexits.h). */
export const EXIT_USAGE = 64;
/** The profile cannot run on this machine, or the leader changed. */
export const EXIT_UNAVAILABLE = 69;

export class UsageError extends Error {
  constructor(
    message: string,
    readonly status: number = EXIT_USAGE,
  ) {
    super(message);
  }
}
