/**
 * The error for a command line that cannot be used.
 *
 * Its message begins with the flag. The CLI prints it as USAGE
 * and exits with status 64.
 */
export class OptionError extends Error {
  override readonly name = 'OptionError';
  readonly code = 'USAGE';

  constructor(
    readonly option: string,
    message: string,
  ) {
    super(`${option}: ${message}`);
  }
}
